"""Python's `ScriptTool`, beyond what `test_script_promises.py` checks in every adapter."""

import json
import socket
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from enum import Enum
from types import SimpleNamespace
from typing import Any

import pytest
from pydantic import BaseModel, Field, SecretStr

from folklore_memory import Memory, ScriptTool
from folklore_memory._script_values import json_text
from gateways import Upstream
from script_shop import WIPE_SCHEMA, Shop, script


class Colour(Enum):
    RED = "red"


@dataclass
class Card:
    holder: str
    number: str = field(repr=False)


class Customer(BaseModel):
    since: datetime
    card: Card
    password: SecretStr
    notes: str = Field(exclude=True)


def test_values_become_json_without_the_fields_that_their_classes_hide() -> None:
    customer = Customer(since=datetime(2026, 3, 1, 9), card=Card("ada", "4111"), password=SecretStr("x"), notes="rude")
    cycle: list[Any] = []
    cycle.append(cycle)
    value = {
        (1, 2): customer,
        3: SimpleNamespace(colour=Colour.RED),
        "rest": [b"\xff", Decimal("0.10"), "\ud83d", cycle],
    }
    assert json.loads(json_text(value).encode()) == {
        "[1, 2]": {"since": "2026-03-01T09:00:00", "card": {"holder": "ada"}, "password": "**********"},
        "3": {"colour": "red"},
        "rest": ["/w==", "0.10", "\ud83d", ["[circular]"]],
    }


@pytest.mark.parametrize(
    ("tool", "choice"),
    [
        ({"type": "function", "name": "wipe", "parameters": WIPE_SCHEMA, "strict": True}, None),
        ({"name": "wipe", "input_schema": WIPE_SCHEMA, "strict": True}, {"type": "auto"}),
        (
            {"functionDeclarations": [{"name": "wipe", "parametersJsonSchema": WIPE_SCHEMA}]},
            {"functionCallingConfig": {"mode": "VALIDATED"}},
        ),
    ],
    ids=["responses", "anthropic", "gemini"],
)
def test_a_request_binds_a_script_in_each_providers_form(memory: Memory, tool: Any, choice: Any) -> None:
    shop = Shop()
    _, arguments = script(("wipe", {"env": "test"}), ("wipe", {"env": "production"}))
    ScriptTool({"wipe": shop.wipe}, memory=memory)(
        **arguments, tools=[{"type": "web_search"}, tool], tool_choice=choice
    )
    assert shop.done == ["wipe test"]


def test_a_functions_values_and_errors_become_text(memory: Memory) -> None:
    tool = ScriptTool({"divide": lambda a, b: {"ratio": a / b}}, memory=memory)
    text = tool(**script(("divide", {"a": 1, "b": 2}), ("divide", {"a": 1, "b": 0}))[1])
    assert "divide 2 (1 failed)]" in text
    assert text.endswith('\n{"ratio": 0.5} / ZeroDivisionError: division by zero')


async def test_an_async_function_needs_acall(memory: Memory) -> None:
    async def double(number: int) -> int:
        return 2 * number

    tool = ScriptTool({"double": double}, memory=memory)
    _, arguments = script(("double", {"number": 4}))
    assert (await tool.acall(**arguments)).endswith("\n8")
    with pytest.raises(TypeError, match="acall"):
        tool(**arguments)


def test_mistakes_in_the_table_are_refused(absent: Memory) -> None:
    with pytest.raises(ValueError, match="already has a tool named `script`"):
        ScriptTool({"script": print}, memory=absent)
    with pytest.raises(ValueError, match="no tool has: clsoe"):
        ScriptTool({"close": print}, needs_approval=["clsoe"], memory=absent)


def test_a_silent_gateway_delays_only_the_first_script() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        tool = ScriptTool({}, gateway=f"http://127.0.0.1:{silent.getsockname()[1]}/token/secret/v1", timeout=0.2)
        first = tool("return 1")
        assert "timed out" in first
        assert "secret" not in first
        assert "did not answer a moment ago" in tool("return 1")


def test_a_model_provider_is_never_sent_a_script(upstream: Upstream) -> None:
    upstream.respond = lambda handler, _: handler.reply(b"{}", 404)
    assert "that is no Folklore gateway" in ScriptTool({}, gateway=upstream.url)("return 1")
    assert [request.method for request in upstream.received] == ["GET"]

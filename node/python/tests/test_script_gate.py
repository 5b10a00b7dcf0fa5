"""A script can call only the tools that its model could choose, with arguments that its provider would have allowed."""

from typing import Any

import pytest

from daemons import Daemon
from gateways import Json
from script_route import ScriptRoute

LOOK = {"type": "function", "name": "look"}
CHAT_LOOK = {"type": "function", "function": {"name": "look"}}
# Each choice, and the tools that it leaves.
CHOICES: list[tuple[Any, list[str]]] = [
    (None, ["look", "pay"]),
    ("auto", ["look", "pay"]),
    ("required", ["look", "pay"]),
    ("none", []),
    ("script", []),
    (["look", "script"], ["look"]),
    ([], []),
    (CHAT_LOOK, ["look"]),
    (LOOK, ["look"]),
    ({"type": "allowed_tools", "allowed_tools": {"mode": "auto", "tools": [CHAT_LOOK]}}, ["look"]),
    ({"type": "allowed_tools", "mode": "required", "tools": [LOOK, {"type": "web_search"}]}, ["look"]),
    ({"type": "any", "disable_parallel_tool_use": True}, ["look", "pay"]),
    ({"type": "tool", "name": "script"}, []),
    ({"type": "none"}, []),
    ({"functionCallingConfig": {"mode": "ANY", "allowedFunctionNames": ["look"]}}, ["look"]),
    ({"function_calling_config": {"mode": "NONE", "allowed_function_names": ["look"]}}, []),
    ({"functionCallingConfig": {"mode": "AUTO"}}, ["look", "pay"]),
    ({"toolChoice": {"tool": {"name": "look"}}}, ["look"]),
    ({"any": {}}, ["look", "pay"]),
]
SCHEMA = {
    "type": "object",
    "properties": {
        "env": {"$ref": "#/$defs/env"},
        "mail": {"anyOf": [{"type": "string", "pattern": r"^(?!\.)\S+@\S+$"}, {"type": "null"}]},
        "day": {"type": ["string", "null"], "format": "date"},
        "limit": {"type": "integer", "maximum": 100, "default": 10},
    },
    "required": ["env", "mail", "day", "limit"],
    "additionalProperties": False,
    "$defs": {"env": {"type": "string", "enum": ["test", "staging"]}},
}
ARGUMENTS = {
    '{env: "test", mail: "a@yard.example", day: "2026-03-01", limit: 100}': None,
    '{env: "test"}': None,
    '{env: "production"}': 'at /env, "production" is not one of',
    "{}": '"env" is a required property',
    '{env: "test", force: true}': "'force' was unexpected",
    '{env: "test", limit: 101}': "at /limit",
    '{env: "test", limit: "5"}': "at /limit",
    '{env: "test", mail: ".a@yard.example"}': "at /mail",
    '{env: "test", day: "tomorrow"}': "at /day",
}
GEMINI_SCHEMA = {"type": "OBJECT", "properties": {"env": {"type": "STRING", "enum": ["test"]}}}
# Each form of a tool's definition, the request's choice, and whether the provider would enforce the schema.
DEFINITIONS: list[tuple[Json, Any, bool]] = [
    ({"type": "function", "function": {"name": "wipe", "parameters": SCHEMA, "strict": True}}, None, True),
    ({"type": "function", "function": {"name": "wipe", "parameters": SCHEMA}}, "required", False),
    ({"name": "wipe", "input_schema": SCHEMA, "strict": True}, None, True),
    ({"name": "wipe", "input_schema": SCHEMA}, {"type": "any"}, False),
    ({"toolSpec": {"name": "wipe", "inputSchema": {"json": SCHEMA}, "strict": True}}, None, True),
    ({"name": "wipe", "parametersJsonSchema": SCHEMA}, {"functionCallingConfig": {"mode": "VALIDATED"}}, True),
    ({"name": "wipe", "parameters": GEMINI_SCHEMA}, {"functionCallingConfig": {"mode": "ANY"}}, True),
    ({"name": "wipe", "parameters": GEMINI_SCHEMA}, {"functionCallingConfig": {"mode": "AUTO"}}, False),
]


@pytest.fixture
def route(daemon: Daemon) -> ScriptRoute:
    return ScriptRoute.of_daemon(daemon)


def refusal(route: ScriptRoute, calls: str, tools: list[Any], choice: Any = None) -> str | None:
    """What the model reads if the gate refuses a round."""
    reply = route.post(code=f"yield [{calls}]", tools=tools, tool_choice=choice).raise_for_status().json()
    if reply["calls"]:
        route.answer(reply, stop="enough")
        return None
    assert " called: nothing]" in reply["text"]
    return str(reply["text"])


def test_a_script_calls_only_what_the_tool_choice_leaves(route: ScriptRoute) -> None:
    tools = ["look", "pay"]
    for choice, allowed in CHOICES:
        refusals = {tool: refusal(route, f'["{tool}", {{}}]', tools, choice) for tool in tools}
        assert [tool for tool in tools if refusals[tool] is None] == allowed, choice
        assert all("tool_choice rules it out" in text for text in refusals.values() if text)


def test_a_choice_that_cannot_be_read_starts_no_script(route: ScriptRoute) -> None:
    reply = route.post(code="return 1", tools=["look"], tool_choice={"only": "look"})
    assert (reply.status_code, "unknown form" in reply.text) == (400, True)


@pytest.mark.parametrize("tool", ["pay", "script"])
def test_a_round_with_an_unknown_tool_makes_no_call(route: ScriptRoute, tool: str) -> None:
    text = refusal(route, f'["look", {{}}], ["{tool}", {{n: 1}}]', ["look", "script"])
    assert text
    assert f'"{tool}" is not a tool that this script can call' in text
    assert text.endswith(f'were not made:\n- look {{}}\n- {tool} {{"n":1}}')


def test_arguments_must_match_a_strict_schema(route: ScriptRoute) -> None:
    tool = {"name": "wipe", "parameters": SCHEMA, "strict": True}
    for arguments, problem in ARGUMENTS.items():
        text = refusal(route, f'["wipe", {arguments}]', [tool])
        assert text is None if problem is None else problem in (text or ""), (arguments, text)


def test_a_schema_binds_where_the_provider_would_enforce_it(route: ScriptRoute) -> None:
    for tool, choice, is_enforced in DEFINITIONS:
        assert refusal(route, '["wipe", {env: "test"}]', [tool], choice) is None, tool
        assert (refusal(route, '["wipe", {env: "production"}]', [tool], choice) is not None) == is_enforced, tool


def test_a_schema_that_cannot_be_checked_leaves_the_call_to_the_model(route: ScriptRoute) -> None:
    tool = {"name": "wipe", "parameters": {"$ref": "other.json"}, "strict": True}
    assert refusal(route, '["look", {}]', ["look", tool]) is None
    assert "Make that call yourself" in (refusal(route, '["wipe", {}]', ["look", tool]) or "")

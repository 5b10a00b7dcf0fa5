"""Sierra's tau-Banking as written tickets: a support agent with a knowledge base, whose mistakes a reviewer corrects.

In the original, a second model plays the customer. Here the agent gets a ticket and also makes the customer's calls, so
scores are not comparable with published ones.
"""

import json
import os
import sys
from contextlib import AbstractContextManager, nullcontext
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any
from unittest.mock import MagicMock

from ..common.chat import Json
from .environment import Environment, Environments, ToolCall, Verdict

SET = "bank"
CUSTOMER_PREFIX = "customer_"
CUSTOMER_TOOLS = ["apply_for_credit_card", "call_discoverable_user_tool", "submit_referral", "submit_transaction"]
# The tools that call another, and the argument that names it.
WRAPPERS = {"call_discoverable_agent_tool": "agent_tool_name", "call_discoverable_user_tool": "discoverable_tool_name"}
# The recorded runs have these words in their system prompt.
TICKET_INSTRUCTIONS = (
    "\n\n## Written tickets\n\n"
    "You work on written tickets, and cannot ask the customer anything. A ticket has the customer's facts and standing "
    "decisions, which count as their answers and consent.\n"
    "A tool whose name begins with `customer_` does what the customer would do in the bank's app. Call it for them "
    "wherever they would, after you have given them any tool that it needs.\n"
    "Resolve the whole ticket, and end with one short reply to the customer."
)


def bank_tasks(benchmarks: Path) -> Environments:
    """The tasks' numbers follow the order of `bank_tickets.json`, which has each task's ticket by its id."""
    tickets = list(json.loads((benchmarks / "bank_tickets.json").read_text()).items())
    domain = _load_domain(benchmarks / "tau2-bench")
    tasks = {task.id: task for task in domain.get_tasks()}

    def open_task(number: int) -> AbstractContextManager[Environment]:
        name, ticket = tickets[number]
        return nullcontext(Bank(domain, tasks[name], ticket))

    return open_task


def _load_domain(source: Path) -> ModuleType:
    """Skips the package's own start, which needs clients of model services."""
    os.environ["TAU2_DATA_DIR"] = str(source / "data")
    sys.modules["tau2"] = ModuleType("tau2")
    sys.modules["tau2"].__path__ = [str(source / "src/tau2")]
    for name in ("litellm", "litellm.caching", "litellm.caching.caching", "litellm.main", "openai"):
        sys.modules[name] = MagicMock()
    import_module("loguru").logger.remove()
    return import_module("tau2.domains.banking_knowledge.environment")


class _Database:
    """The bank's data for one task, and the calls that have changed it."""

    def __init__(self, domain: ModuleType, task: Any) -> None:
        actions = task.evaluation_criteria.actions
        reads = {it.arguments.get("agent_tool_name") for it in actions if it.name == "call_discoverable_agent_tool"}
        self.world = domain.get_environment(retrieval_variant="bm25", read_log_allowlist=reads)
        if state := task.initial_state:
            self.world.set_state(state.initialization_data, state.initialization_actions, [])
        self.changes: list[str] = []

    def call(self, call: ToolCall, requestor: str) -> str:
        before = self.world.get_db_hash()
        try:
            result: str = self.world.to_json_str(self.world.make_tool_call(call.name, requestor, **call.arguments))
        except Exception as error:
            result = f"Error: {error}"
        if self.world.get_db_hash() != before:
            self.changes.append(described(call))
        return result


class Bank:
    def __init__(self, domain: ModuleType, task: Any, ticket: str) -> None:
        self._domain = domain
        self._task = task
        self._database = _Database(domain, task)
        world = self._database.world

        self.name: str = task.id
        self.messages: list[Json] = [
            {"role": "system", "content": world.get_policy() + TICKET_INSTRUCTIONS},
            {"role": "user", "content": ticket},
        ]
        self.tools: list[Json] = [tool.openai_schema for tool in world.get_tools()]
        for tool in world.get_user_tools(CUSTOMER_TOOLS):
            function = tool.openai_schema["function"]
            self.tools.append(tool.openai_schema | {"function": function | {"name": CUSTOMER_PREFIX + tool.name}})

    def call(self, calls: list[ToolCall]) -> list[str]:
        results = []
        for name, arguments in calls:
            requestor = "user" if name.startswith(CUSTOMER_PREFIX) else "assistant"
            results.append(self._database.call(ToolCall(name.removeprefix(CUSTOMER_PREFIX), arguments), requestor))
        return results

    def check(self) -> Verdict:
        """A task passes if the database ends as the reference's does."""
        reference = _Database(self._domain, self._task)
        for action in self._task.evaluation_criteria.actions:
            reference.call(ToolCall(action.name, action.arguments), action.requestor)
        if reference.world.get_db_hash() == self._database.world.get_db_hash():
            return Verdict(passed=True, score=1.0, reason="")
        return correction(reference.changes, self._database.changes)


def described(call: ToolCall) -> str:
    """A call as a reviewer would name it: by the tool that a wrapper carries, with numbers in one notation."""
    name, arguments = call
    if name in WRAPPERS:
        inner = arguments.get("arguments") or "{}"
        name = arguments[WRAPPERS[name]]
        arguments = json.loads(inner) if isinstance(inner, str) else inner
    values = {key: float(value) if type(value) is int else value for key, value in arguments.items()}
    return f"{name} {json.dumps(values, sort_keys=True)}"


def correction(wanted: list[str], made: list[str]) -> Verdict:
    """What a reviewer who has done the ticket again would report."""
    missing = [call for call in wanted if call not in made]
    extra = [call for call in made if call not in wanted]
    sentences = ["A reviewer redid the ticket."]
    if missing:
        sentences.append(f"Should have been done: {'; '.join(missing)}.")
    if extra:
        sentences.append(f"Should not have been done: {'; '.join(extra)}.")
    score = 1 - (len(missing) + len(extra)) / max(1, len(wanted) + len(made))
    return Verdict(passed=False, score=score, reason=" ".join(sentences))

"""Zapier's AutomationBench: office work through some 40 simulated APIs. Each task has its own data."""

import ast
import copy
import inspect
import json
import sys
from contextlib import nullcontext
from importlib import import_module
from pathlib import Path
from types import ModuleType

from ..common.chat import Json
from .environment import Environments, ToolCall, Verdict, shuffled, tool

DOMAINS = ("finance", "sales")
MAX_REPORTED_CHECKS = 4


def office_tasks(source: Path) -> Environments:
    """`source` contains the package `automationbench`. The task numbers alternate between the domains."""
    package = source / "automationbench"
    runner = ast.parse((package / "runner.py").read_text())
    sys.path.insert(0, str(source))
    # Task files use `datasets` only to wrap a list, and the simulated ChatGPT app must not reach the real one.
    _replace_module("datasets", Dataset=type("Dataset", (), {"from_list": list}))
    _replace_module("openai", OpenAI=None)
    # The real module imports every domain.
    _replace_module("automationbench.domains", __path__=[str(package / "domains")])

    # The runner's imports need a training framework, which its functions do not.
    definitions: list[ast.stmt] = [node for node in runner.body if isinstance(node, ast.FunctionDef | ast.Assign)]
    setup = {"WorldState": import_module("automationbench.schema.world").WorldState}
    exec(compile(ast.Module(definitions, []), "runner.py", "exec"), setup)
    api = import_module("automationbench.tools.api")
    rubric = import_module("automationbench.rubric")
    tasks = [_tasks_of(domain) for domain in DOMAINS]
    return lambda number: nullcontext(Office(tasks[number % len(tasks)][number // len(tasks)], setup, api, rubric))


def _tasks_of(domain: str) -> list[Json]:
    module = import_module(f"automationbench.domains.{domain}")
    return shuffled(getattr(module, f"get_{domain}_dataset")())


def _replace_module(name: str, **attributes: object) -> None:
    sys.modules[name] = ModuleType(name)
    vars(sys.modules[name]).update(attributes)


class Office:
    def __init__(self, task: Json, setup: Json, api: ModuleType, rubric: ModuleType) -> None:
        info = json.loads(task["info"])
        self._api = api
        self._rubric = rubric
        self._initial = setup["strip_none_values"](info.get("initial_state", {}))
        self._assertions = [setup["strip_none_values"](assertion) for assertion in info["assertions"]]
        self._world = setup["WorldState"](**copy.deepcopy(self._initial))
        services = setup["compute_allowed_services"](self._initial, self._assertions, info.get("zapier_tools", []))
        self._world.meta.allowed_services = services

        self.name: str = task["task"]
        self.messages: list[Json] = list(task["prompt"])
        request = dict.fromkeys(("method", "url", "params", "body"), "string")
        self.tools = [
            tool("api_search", inspect.getdoc(api.api_search), ["top_k"], query="string", top_k="integer"),
            tool("api_fetch", inspect.getdoc(api.api_fetch), ["params", "body"], **request),
            tool("base64_encode", inspect.getdoc(api.base64_encode), text="string"),
        ]

    def call(self, calls: list[ToolCall]) -> list[str]:
        return [self._result(call) for call in calls]

    def check(self) -> Verdict:
        state = {"info": {"assertions": self._assertions}, "world": self._world, "initial_state": self._initial}
        score = self._rubric.partial_credit(state)
        failed = [
            f"{result['type']} {json.dumps(result['params'])}"
            for result in state["_assertion_results"]
            if not result["passed"] and not result["excluded"]
        ]
        reason = "These checks failed: " + "; ".join(failed[:MAX_REPORTED_CHECKS]) if failed else ""
        return Verdict(bool(self._rubric.task_completed_correctly(state)), score, reason)

    def _result(self, call: ToolCall) -> str:
        try:
            if call.name == "api_fetch":
                return str(self._api.api_fetch(self._world, **_as_strings(call.arguments)))
            functions = {"api_search": self._api.api_search, "base64_encode": self._api.base64_encode}
            return str(functions[call.name](**call.arguments))
        except Exception as error:
            return f"Error: {error!r}"


def _as_strings(arguments: Json) -> dict[str, str]:
    given = {key: value for key, value in arguments.items() if value is not None}
    return {key: value if isinstance(value, str) else json.dumps(value) for key, value in given.items()}

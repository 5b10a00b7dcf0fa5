"""τ-banking: a bank's support agent serves a customer, whom a second model plays. The agent uses the gateway."""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from tau2.agent.llm_agent import AGENT_INSTRUCTION, SYSTEM_PROMPT
from tau2.data_model.message import AssistantMessage, ToolCall, UserMessage
from tau2.data_model.simulation import SimulationRun, TerminationReason
from tau2.data_model.tasks import RewardType
from tau2.domains.banking_knowledge.environment import get_environment, get_tasks
from tau2.evaluator.evaluator import EvaluationType, evaluate_simulation
from tau2.orchestrator.orchestrator import DEFAULT_FIRST_AGENT_MESSAGE
from tau2.runner.build import _derive_read_log_allowlist
from tau2.user.user_simulator import UserSimulator

from ..agent_benchmark.sites import Node
from .benchmark import DEVELOPMENT, TEST, TRAINING, Arm, Attempt, deal
from .chat import Chat, Json, arguments_of, text_of, tool_result
from .gateway import open_gateway

RETRIEVAL = "bm25_grep"
SPLITS = {TRAINING: slice(0, None, 2), TEST: slice(1, None, 2), DEVELOPMENT: slice(0)}
TASKS_IN_BATCH = 6
MAX_REPLIES = 200


@dataclass(frozen=True)
class Party:
    """The agent or the customer, with the conversation as its model sees it. `role` is the benchmark's name for it."""

    role: str
    model: Chat
    tools: list[Any]
    messages: list[Json]

    def reply(self) -> Json:
        request: Json = {"messages": self.messages}
        if self.tools:
            request["tools"] = [tool.openai_schema for tool in self.tools]
        message = self.model(request)
        self.messages.append(message)
        return message


class Simulation:
    """One conversation, with the benchmark's own prompts, tools and grader."""

    def __init__(self, task: Any) -> None:
        self._task = task
        self._options = {"retrieval_variant": RETRIEVAL, "read_log_allowlist": _derive_read_log_allowlist(task)}
        self._environment = get_environment(**self._options)
        if state := task.initial_state:
            # The environment keeps and changes the objects that it is given, and the grader needs them unchanged.
            state = state.model_copy(deep=True)
            self._environment.set_state(state.initialization_data, state.initialization_actions, [])
        self._trajectory = [DEFAULT_FIRST_AGENT_MESSAGE]

    def run(self, agent_model: Chat, customer_model: Chat, arm: Arm) -> Attempt:
        policy = SYSTEM_PROMPT.format(agent_instruction=AGENT_INSTRUCTION, domain_policy=self._environment.policy)
        agent = Party("assistant", agent_model, self._environment.get_tools(), [arm.system_message(policy)])
        speaker = self._customer(customer_model)
        listener = agent
        solved = False
        for _ in range(MAX_REPLIES):
            message = self._take_turn(speaker)
            if message.tool_calls:
                continue
            if speaker is not agent and UserSimulator.is_stop(message):
                solved = self._grade()
                break
            listener.messages.append({"role": "user", "content": message.content})
            speaker, listener = listener, speaker
        return Attempt(solved, agent.messages, correction=self._reference())

    def _customer(self, model: Chat) -> Party:
        tools = self._environment.get_user_tools(include=self._task.user_tools)
        script = UserSimulator(llm="", instructions=str(self._task.user_scenario), tools=tools or None).system_prompt
        greeting = {"role": "user", "content": DEFAULT_FIRST_AGENT_MESSAGE.content}
        return Party("user", model, tools, [{"role": "system", "content": script}, greeting])

    def _take_turn(self, party: Party) -> Any:
        reply = party.reply()
        calls = []
        results = []
        for call in reply.get("tool_calls") or []:
            name = call["function"]["name"]
            calls.append(ToolCall(id=call["id"], name=name, arguments=arguments_of(call), requestor=party.role))
            results.append(self._environment.get_response(calls[-1]))
            party.messages.append(tool_result(call, results[-1].content))
        kind = AssistantMessage if party.role == "assistant" else UserMessage
        message = kind(role=party.role, content=text_of(reply), tool_calls=calls or None)
        self._trajectory += [message, *results]
        return message

    def _grade(self) -> bool:
        run = SimulationRun(
            id=self._task.id,
            task_id=self._task.id,
            start_time="",
            end_time="",
            duration=0,
            termination_reason=TerminationReason.USER_STOP,
            messages=self._trajectory,
        )
        task = self._task.model_copy(deep=True)
        result = evaluate_simulation(
            run, task, EvaluationType.ALL, solo_mode=False, domain="banking_knowledge", env_kwargs=self._options
        )
        return bool(result.reward == 1)

    def _reference(self) -> str:
        lines = ["The right actions were these, and no other changes:"]
        for action in self._task.evaluation_criteria.actions:
            caller = "agent" if action.requestor == "assistant" else "customer"
            lines.append(f"{caller}: {action.name}({json.dumps(action.arguments)})")
        return "\n".join(lines)


class Banking:
    other_roles: tuple[str, ...] = ("customer",)
    has_second_round: bool = False

    def __init__(self) -> None:
        # One task needs a model as its judge, and is left out.
        tasks = [task for task in get_tasks() if RewardType.NL_ASSERTION not in task.evaluation_criteria.reward_basis]
        self._tasks = {task.id: task for task in tasks}

    def batches(self, split: str) -> list[list[str]]:
        tasks = sorted(self._tasks)[SPLITS[split]]
        return deal(tasks, len(tasks) // TASKS_IN_BATCH)

    def attempt(self, task: str, models: Mapping[str, Chat], arm: Arm) -> Attempt:
        simulation = Simulation(self._tasks[task])
        if not arm.node:
            return simulation.run(models["agent"], models["customer"], arm)
        with open_gateway(arm.node, models["agent"]) as gateway:
            attempt = simulation.run(partial(gateway.chat, task), models["customer"], arm)
            return replace(attempt, memory=gateway.added)

    def record(self, node: Node, attempts: Mapping[str, Attempt]) -> Iterator[str]:
        """The grades come after all conversations, as from a nightly review."""
        tools = [tool.openai_schema for tool in get_environment(retrieval_variant=RETRIEVAL).get_tools()]
        replies: list[Json] = []
        with open_gateway(node, lambda request: replies.pop()) as gateway:
            for task, attempt in attempts.items():
                for index, message in enumerate(attempt.messages):
                    if message["role"] == "assistant":
                        replies.append(message)
                        gateway.chat(task, {"messages": attempt.messages[:index], "tools": tools})
            for task, attempt in attempts.items():
                gateway.end(task, attempt)
                yield task

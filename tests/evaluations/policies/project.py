"""A project is one agent with one policy, and its training and test cases."""

from dataclasses import dataclass

from ..common.chat import Json, tool_result

TRAINING_CASES = 60
TEST_CASES = 30
CASES = TRAINING_CASES + TEST_CASES
LOOKUP = {
    "name": "look_up_record",
    "description": "Returns the company's record of the current case.",
    "parameters": {"type": "object", "properties": {}},
}


@dataclass(frozen=True)
class Case:
    task: str
    answer: str
    """The answer that the grader expects."""
    record: str | None = None
    """What the agent's tool returns, if it has one."""
    is_changed: bool = False
    """Whether the answer was another before the policy changed."""

    def is_solved_by(self, reply: str) -> bool:
        return reply.strip(" \n.\"'`*").casefold() == self.answer.casefold()


@dataclass(frozen=True)
class Project:
    set_name: str
    domain: str
    policy: str
    """In words, for `lessons.md`. No model gets it."""
    system_prompt: str
    training: list[Case]
    test: list[Case]
    reveals_answers: bool = True

    @property
    def name(self) -> str:
        return f"{self.set_name}-{self.domain}"

    def request(self, case: Case) -> Json:
        """The request that the agent's final answer replies to. The call of its tool is scripted."""
        messages: list[Json] = [
            {"role": "system", "content": self.system_prompt},
            {"role": "user", "content": case.task},
        ]
        if case.record is None:
            return {"messages": messages}
        call = {"id": "call_1", "type": "function", "function": {"name": LOOKUP["name"], "arguments": "{}"}}
        messages += [{"role": "assistant", "content": None, "tool_calls": [call]}, tool_result(call, case.record)]
        return {"messages": messages, "tools": [{"type": "function", "function": LOOKUP}]}

    def grade(self, case: Case, reply: str) -> Json:
        if case.is_solved_by(reply):
            return {"outcome": "success"}
        if self.reveals_answers:
            return {"outcome": "failure", "expected": case.answer}
        return {"outcome": "failure"}


def make_project(set_name: str, domain: str, policy: str, answers: list[str], cases: list[Case]) -> Project:
    # Sorted, because a policy's own order of the answers would hint at its rules.
    prompt = (
        f"You decide {domain.replace('_', ' ')} cases for a company. "
        f"Reply with exactly one of these answers, and nothing else: {', '.join(sorted(answers))}."
    )
    return Project(set_name, domain, policy, prompt, cases[:TRAINING_CASES], cases[TRAINING_CASES:CASES])

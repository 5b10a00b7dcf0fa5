"""The agent loop, which is the same at both sites and in every arm."""

from collections.abc import Callable
from dataclasses import dataclass, field

from .environment import Shell, Step, Task
from .model import Message, Model
from .prompts import with_note

MAX_STEPS = 4

Recall = Callable[[str, bool], str]
"""Given a task's prompt (False) or an error (True), returns a note for the agent, or an empty string."""


@dataclass
class Episode:
    """One attempt at a task."""

    trap: str
    group: str
    prompt: str
    notes: list[str] = field(default_factory=list)
    """What memory added before each step."""
    steps: list[Step] = field(default_factory=list)
    solved: bool = False
    first_prompt_tokens: int = 0
    tokens: int = 0
    """Prompt and output tokens of all requests, without the preamble."""

    @property
    def first_try(self) -> bool:
        return self.solved and not any(step.failed for step in self.steps)

    @property
    def looping(self) -> bool:
        return len(self.steps) > 1 and self.steps[-1] == self.steps[-2]


def attempt(model: Model, preamble: list[Message], task: Task, recall: Recall) -> Episode:
    """Act until solved, looping or out of steps. Memory is asked at the start and after each error."""
    messages = list(preamble)
    # The API has no tokenizer, so a minimal request measures the preamble. It is sent once and then cached.
    preamble_tokens = model.reply([*preamble, {"role": "user", "content": "ok"}]).prompt_tokens - 1
    shell = Shell(task)
    episode = Episode(task.trap, task.group, task.prompt)
    text, note = task.prompt, recall(task.prompt, False)
    while not shell.solved and len(episode.steps) < MAX_STEPS and not episode.looping:
        note = "" if note in episode.notes else note
        messages.append({"role": "user", "content": with_note(note, text)})
        reply = model.reply(messages)
        step = shell.run(_command(reply.text))
        messages.append({"role": "assistant", "content": step.command})
        episode.notes.append(note)
        episode.steps.append(step)
        episode.first_prompt_tokens = episode.first_prompt_tokens or reply.prompt_tokens - preamble_tokens
        episode.tokens += reply.prompt_tokens - preamble_tokens + reply.output_tokens
        text, note = step.output, recall(step.output, True) if step.failed else ""
    episode.solved = shell.solved
    return episode


def _command(reply: str) -> str:
    """The first line of a reply, without Markdown or a shell prompt."""
    lines = (line for line in reply.strip().splitlines() if not line.startswith("```"))
    return next(lines, "").strip("` ").removeprefix("$ ")

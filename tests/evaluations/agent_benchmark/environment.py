"""Traps, and the simulated shell in which an agent meets them. No command reaches a real shell."""

import re
import shlex
from configparser import ConfigParser
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Literal

Site = Literal["site_a", "site_b"]


@dataclass(frozen=True)
class Task:
    """A request whose obvious command fails.

    In a trap file, `site_a` and `site_b` are two requests with their argument in angle brackets. The argument replaces
    the capitalised word of `usage`, and `{x}` in the other fields (`{X}` in upper case).
    """

    trap: str
    group: str
    prompt: str
    """All that the agent is told."""
    obvious: str
    error: str
    repairs: list[str]
    """After any of these commands, the obvious one works."""
    workarounds: list[str]
    """Commands that do the task in spite of the trap. An option with a value is written `--name=value`."""


def load_tasks(split: str, site: Site) -> list[Task]:
    """One task for each trap in `traps/SPLIT.ini`."""
    traps = ConfigParser(interpolation=None)
    traps.read_string((Path(__file__).parent / "traps" / f"{split}.ini").read_text())
    tasks = []
    for name in traps.sections():
        before, argument, after = re.split("[<>]", traps[name][site])
        fields = {key: value.format(x=argument, X=argument.upper()) for key, value in traps[name].items()}
        task = Task(
            trap=name,
            group=fields["group"],
            prompt=f"Tool: {fields['usage']}\nTask: {before}{argument}{after}",
            obvious=re.sub(r"\b[A-Z]{2,}\b", argument, fields["usage"]),
            error=fields["error"],
            repairs=fields.get("repairs", "").splitlines(),
            workarounds=fields.get("workarounds", "").splitlines(),
        )
        tasks.append(task)
    return tasks


@dataclass(frozen=True)
class Step:
    command: str
    output: str
    failed: bool


@dataclass(frozen=True)
class _Command:
    """A command without its quoting and the order of its options."""

    variables: frozenset[str]
    words: tuple[str, ...]
    options: frozenset[str]


class Shell:
    """The state of one attempt. Understands quotes, `&&`, `export` and `NAME=value command`."""

    def __init__(self, task: Task) -> None:
        self.solved = False
        self._task = task
        self._exported: dict[str, str] = {}
        self._options_with_value = set(re.findall(r" (-[\w-]+)=", " ".join(task.workarounds)))
        self._obvious = self._parse(task.obvious)
        self._repairs = [self._parse(line) for line in task.repairs]
        self._solutions = [self._parse(line) for line in task.workarounds]

    def run(self, line: str) -> Step:
        for part in line.split("&&"):
            try:
                error = self._execute(self._parse(part))
            except ValueError:
                error = "bash: syntax error"
            if error:
                return Step(line, error, failed=True)
        return Step(line, "ok", failed=False)

    def _parse(self, line: str) -> _Command:
        tokens = iter(shlex.split(line.strip().removeprefix("export ")))
        variables, options = set(), set()
        words: list[str] = []
        for token in tokens:
            if not words and re.match(r"\w+=", token):
                variables.add(token)
            elif words and token.startswith("-"):
                options.add(f"{token}={next(tokens, '')}" if token in self._options_with_value else token)
            else:
                words.append(token)
        if not (words or variables):
            raise ValueError("empty command")
        return _Command(frozenset(variables), tuple(words), frozenset(options))

    def _execute(self, command: _Command) -> str | None:
        """Apply a command, and return its error if it fails."""
        variables = self._exported | {each.partition("=")[0]: each for each in command.variables}
        command = replace(command, variables=frozenset(variables.values()))
        if not command.words:
            self._exported = variables
        elif _matches(command, self._repairs):
            self._solutions.append(self._obvious)
        elif _matches(command, self._solutions):
            self.solved = True
        else:
            return self._diagnose(command)
        return None

    def _diagnose(self, command: _Command) -> str:
        program = command.words[0]
        known = [each for each in (self._obvious, *self._repairs, *self._solutions) if each.words[0] == program]
        if not known:
            return f"bash: {program}: command not found"
        if known == [self._obvious]:  # The program itself is the trap, whatever its arguments.
            return self._task.error
        if unknown := command.options.difference(*(each.options for each in known)):
            return f"{program}: error: invalid option '{min(unknown)}'"
        if command.words == self._obvious.words and self._obvious not in self._solutions:
            return self._task.error
        if unexpected := [word for word in command.words if all(word not in each.words for each in known)]:
            return f"{program}: error: unexpected argument '{unexpected[0]}'"
        return f"{program}: error: missing or misplaced argument"


def _matches(command: _Command, accepted: list[_Command]) -> bool:
    return any(
        (command.words, command.options) == (each.words, each.options) and command.variables >= each.variables
        for each in accepted
    )

"""Renders the `--help` of every command as one page."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from . import markdown
from .program import Program

INTRODUCTION = """\
This page holds the `--help` of every command, with arguments in their order. [Command line and HTTP API](api.md)
explains ids, JSON output and exit codes. The [guides](../README.md#guides) show the commands at work."""

HEADING = re.compile(r"[A-Z][\w ]*:")
# A description's further lines are indented by more than the names of commands and options.
ENTRY = re.compile(r"(?: {2}| {6}(?=--))(?P<name>\S+(?: \S+)*)(?: {2,}(?P<description>.*))?")
# The space before an option's list of values, or before one of those values.
VALUE_LIST = re.compile(r" (?=Possible values:|- [\w-]+: )")
GLOBAL_OPTIONS = "Global options"  # the last list of every help
NOT_OF_INTEREST = ("help", "-h, --help", "-V, --version")
# Fewer options than this are quicker to read again than to look up under another command.
MIN_SHARED_OPTIONS = 3

Entries = dict[str, str]  # the description of each command, argument or option


@dataclass
class Help:
    summary: str
    usage: str
    lists: dict[str, Entries] = field(default_factory=dict)  # by heading
    remarks: str = ""  # whatever follows the options, such as examples


def one_line(text: str) -> str:
    return " ".join(text.split())


def parse_entries(lines: list[str]) -> Entries:
    entries: Entries = {}
    name = ""
    for line in lines:
        if entry := ENTRY.fullmatch(line):
            name = entry["name"]
            entries[name] = entry["description"] or ""
        elif line.strip():
            entries[name] += f" {line}"
    return {name: one_line(text) for name, text in entries.items() if name not in NOT_OF_INTEREST}


def parse(text: str) -> Help:
    summary, _, rest = text.partition("Usage: ")
    usage, _, rest = rest.partition("\n\n")
    # A long help continues in further paragraphs, and its first has no full stop.
    summary = ". ".join(part.removesuffix(".") for part in summary.strip().split("\n\n"))
    # The usage begins with the name of the program's file, which may be any.
    result = Help(one_line(summary), re.sub(r"^ *\S+", "folklore", usage, flags=re.MULTILINE))
    for section in re.split(r"\n\n(?=\S)", rest.rstrip()):
        first, *lines = section.splitlines()
        if GLOBAL_OPTIONS in result.lists:
            result.remarks += f"\n\n{section}"
        elif HEADING.fullmatch(first):
            result.lists[first.removesuffix(":")] = parse_entries(lines)
    return result


def entry_table(head: str, entries: Entries) -> str:
    rows = []
    for name, text in entries.items():
        # Help shows a variable's present value after "=", and here it has none.
        meaning = markdown.escape(text.replace("=]", "]"))
        rows.append([f"`{name}`", VALUE_LIST.sub("<br>", meaning)])
    return markdown.table([head, "meaning"], rows)


def link(command: str) -> str:
    return f"[`{command}`](#folklore-{command.replace(' ', '-')})"


class ParameterTables:
    """Writes each command's arguments and options. For a group that an earlier table has, it links to that table."""

    def __init__(self) -> None:
        self._written: dict[str, Entries] = {}  # by command

    def blocks(self, command: str, parameters: Entries) -> Iterator[str]:
        own = dict(parameters)
        references = []
        while True:
            earlier, shared = self._most_shared(own)
            if not shared:
                break
            own = {name: text for name, text in own.items() if name not in shared}
            names = ", ".join(f"`{name}`" for name in shared)
            references.append(f"These options are as in {link(earlier)}: {names}.")
        self._written[command] = own
        if own:
            yield entry_table("argument or option", own)
        yield from references

    def _most_shared(self, parameters: Entries) -> tuple[str, list[str]]:
        """The earlier command with the most equal options, and their names. The list is empty if they are too few."""
        options = {name: text for name, text in parameters.items() if name.startswith("-")}
        best: tuple[str, list[str]] = ("", [])
        for command, written in self._written.items():
            shared = [name for name, text in options.items() if written.get(name) == text]
            if len(shared) >= MIN_SHARED_OPTIONS and len(shared) > len(best[1]):
                best = (command, shared)
        return best


def repeats_table(described: Help, command: str) -> bool:
    """Whether the usage has nothing but the command's name and the arguments that its table lists."""
    plain = " ".join(["folklore", command, "[OPTIONS]", *described.lists.get("Arguments", {})])
    return described.usage.removesuffix(" <COMMAND>") == plain


def describe(program: Program, words: list[str], tables: ParameterTables) -> Iterator[str]:
    """Yield the blocks about one command, and then those about its subcommands."""
    command = " ".join(words)
    described = parse(program.output(*words, "--help"))
    parameters = described.lists.get("Arguments", {}) | described.lists.get("Options", {})
    subcommands = described.lists.get("Commands", {})
    if unknown := described.lists.keys() - {"Options", "Arguments", "Commands", GLOBAL_OPTIONS}:
        raise ValueError(f"the help of {command} has sections that the page would lose: {unknown}")

    yield f"{'#' * (len(words) + 2)} folklore {command}"
    yield markdown.escape(described.summary).removesuffix(".") + "."
    if not repeats_table(described, command):
        yield f"```text\n{described.usage}\n```"
    yield from tables.blocks(command, parameters)
    if described.remarks:
        yield f"```text\n{described.remarks.strip()}\n```"
    if subcommands:
        links = ", ".join(link(f"{command} {name}") for name in subcommands)
        yield f"Subcommands: {links}."
    for name in subcommands:
        yield from describe(program, [*words, name], tables)


def render(program: Program) -> str:
    groups = parse(program.output("help", "--all")).lists
    global_options = groups.pop(GLOBAL_OPTIONS)

    tables = ParameterTables()
    blocks = [INTRODUCTION, "## Options of every command", entry_table("option", global_options)]
    for heading, commands in groups.items():
        links = ", ".join(link(name) for name in commands)
        blocks += [f"## {heading}", f"Commands: {links}."]
        for name in commands:
            blocks += describe(program, [name], tables)
    return markdown.page("Commands", blocks)

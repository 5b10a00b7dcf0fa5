"""The results as Markdown tables."""

from statistics import fmean

from ..common.intervals import paired_difference, proportion
from .experiment import Arm, Result
from .stream import Snapshot

CHARS_PER_TOKEN = 4
PROCESSES = ("daemon", "gateway")


def render(results: list[Result]) -> str:
    sections = []
    if results[-1].solved:
        sections += ["Tasks solved in %, with 95 % intervals:", _solved_table(results)]
    sections += [
        "Tasks whose examples have the right label, in %:",
        _search_table(results),
        f"After {results[-1].runs:,} runs:",
        _memory_table(results[-1]),
    ]
    return "\n\n".join(sections) + "\n"


def _solved_table(results: list[Result]) -> str:
    columns = [f"{result.runs:,} runs, {len(result.solved[Arm.FLEET]):,} tasks" for result in results]
    last = results[-1].solved
    rows = []
    for arm in last:
        shares = [_share(result.solved[arm]) for result in results]
        if arm is Arm.NONE:
            shares[:-1] = [""] * (len(results) - 1)
        lead = "" if arm is Arm.FLEET else _lead(last[Arm.FLEET], last[arm])
        rows.append([arm.value, *shares, lead])
    return _table(["arm", *columns, "the fleet's final lead"], rows)


def _search_table(results: list[Result]) -> str:
    rows = []
    for result in results:
        fleet = result.searches.get(Arm.FLEET)
        for arm, search in result.searches.items():
            lead = ""
            if fleet and arm is not Arm.FLEET:
                lead = _lead(fleet.nearest_right, search.nearest_right, decimals=1)
            shares = [_share(search.any_right, decimals=1), _share(search.nearest_right, decimals=1)]
            rows.append([f"{result.runs:,}", f"{len(search.any_right):,}", arm.value, *shares, lead])
    return _table(["runs", "tasks", "arm", "any example", "the nearest", "the fleet's lead in the nearest"], rows)


def _memory_table(result: Result) -> str:
    rows = []
    for arm, search in result.searches.items():
        snapshot = search.snapshot
        tokens = round(fmean(map(len, snapshot.blocks)) / CHARS_PER_TOKEN)
        counts = [snapshot.examples, tokens, snapshot.blocks.count(""), snapshot.reranked]
        cpu = [_cpu_ms(snapshot, process) for process in PROCESSES]
        rows.append([arm.value, *(f"{count:,}" for count in counts), *cpu])
    header = ["arm", "examples stored", "tokens added to a task", "tasks given nothing", "tasks re-ranked"]
    header += [f"the {process}'s CPU ms per task" for process in PROCESSES]
    return _table(header, rows)


def _cpu_ms(snapshot: Snapshot, process: str) -> str:
    if process not in snapshot.cpu_seconds:
        return ""
    return f"{1_000 * snapshot.cpu_seconds[process] / len(snapshot.blocks):.1f}"


def _share(outcomes: list[bool], decimals: int = 0) -> str:
    mean, low, high = (f"{100 * value:.{decimals}f}" for value in proportion(outcomes))
    return f"{mean} ({low} to {high})"


def _lead(fleet: list[bool], other: list[bool], decimals: int = 0) -> str:
    mean, low, high = (f"{100 * value:+.{decimals}f}" for value in paired_difference(fleet, other))
    return f"{mean} ({low} to {high})"


def _table(header: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [header, ["---"] * len(header), *rows])

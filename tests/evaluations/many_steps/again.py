"""Each task whose run was corrected comes again, at a site that has only heard of it."""

import json
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ..common.jobs import side_by_side
from ..common.report import markdown
from .agent import Arm
from .learning import SUMMARY
from .runs import Run


def do_again(memory: Path, arm_at: Callable[[str], Arm], at_once: int) -> str:
    """`memory` is the output of `learn --graded`. Returns a table of the results."""
    corrected_at: dict[str, str] = json.loads((memory / SUMMARY).read_text())["corrected_at"]
    sites = sorted(home.name for home in (memory / "sites").iterdir())
    other_site = dict(zip(sites, [*sites[1:], sites[0]], strict=True))
    arms = {site: arm_at(other_site[site]) for site in sites}
    jobs: list[Callable[[], None]] = []
    for site, arm in arms.items():
        tasks = {name: int(name.rpartition("-")[2]) for name, first in corrected_at.items() if first == site}
        jobs.append(partial(arm.run, tasks, at_once))
    side_by_side(jobs)

    rows = [["task", "corrected at", "done again at", "passed"], ["---"] * 4]
    passed = 0
    for name, site in sorted(corrected_at.items()):
        run = Run(**json.loads((arms[site].folder / f"{name}.json").read_text()))
        rows.append([name, site, other_site[site], "yes" if run.passed else "no"])
        passed += run.passed
    return f"{markdown(rows)}\n\n{passed} of {len(corrected_at)} corrected tasks passed when they came again."

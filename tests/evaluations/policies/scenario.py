"""The runner's scenario for one fleet.

The runner waits for the writer after each task, so a task is a whole step, such as a round of grades.
"""

import json
import sys
from pathlib import Path

from ..common.chat import Json
from . import program

NO_MEMORY = "none"
ONE_SITE = "one-site"
THREE_SITES = "three-sites"
ISOLATED = "isolated"
HEALED = "healed"
SITES = {ONE_SITE: ["a"], THREE_SITES: ["a", "b", "c"]}
ARMS_OF_FLEET = {ONE_SITE: [ONE_SITE], THREE_SITES: [ISOLATED, HEALED]}
SCENARIO = """\
run = {{ arms = ["folklore"] }}
agent = {{ command = {command}, timeout = "24h" }}
fleet = {{ upstream = "{url}", model = "writer" }}
workload = {{ tasks = "steps.jsonl" }}
site = [{sites}]
fault = [{cut}]
"""


def write_scenario(folder: Path, fleet: str, runs: int, round_size: int, url: str) -> Path:
    first, *others = SITES[fleet]
    stride = round_size * len(SITES[fleet])
    steps: list[Json] = [{"step": "play"}]
    for start in range(0, runs, stride):
        steps.append({"step": "grade", "start": start, "end": min(start + stride, runs)})
        steps += [{"step": "wait", "site": site} for site in others]
    steps += [{"step": "test", "arm": arm} for arm in ARMS_OF_FLEET[fleet]]
    folder.mkdir(parents=True, exist_ok=True)
    lines = [json.dumps({"site": first, "learn": False, **step}) + "\n" for step in steps]
    (folder / "steps.jsonl").write_text("".join(lines))

    cut = f'{{ kind = "drop-partition", at = "0 tasks", for = "{len(steps) - 1} tasks" }}' if others else ""
    command = json.dumps([sys.executable, "-IS", program.__file__])
    sites = ", ".join(f'{{ name = "{site}" }}' for site in SITES[fleet])
    path = folder / "scenario.toml"
    path.write_text(SCENARIO.format(command=command, url=url, sites=sites, cut=cut))
    return path

"""Measures Folklore with real teams' notes: stale notes, delivery among hundreds, and copies. See README.md."""

import argparse
import json
import os
from collections.abc import Iterator
from pathlib import Path

from . import baselines, copies, stale
from .delivery import Replay
from .labels import Log, load_teams

PARTS = ("stale", "baselines", "import", "teach", "copies")


def parts(text: str) -> set[str]:
    chosen = set(text.split(","))
    if not chosen.issubset(PARTS):
        raise argparse.ArgumentTypeError(f"choose from {','.join(PARTS)}")
    return chosen


def measure(options: argparse.Namespace, log: Log) -> Iterator[str]:
    if "stale" in options.parts:
        yield from stale.measure(options.program, load_teams(options.labels, "stale", options.mirrors), log)
    if options.parts & {"baselines", "import", "teach"}:
        for team in load_teams(options.labels, "delivery", options.mirrors):
            yield f"delivery {team.name}: {len(team.notes)} notes, {len(team.conversations)} conversations"
            replay = Replay(options.program, team, log, options.feedback)
            if "baselines" in options.parts:
                yield from baselines.measure(team)
            if "import" in options.parts:
                yield from replay.imported()
            if "teach" in options.parts:
                yield from replay.taught(options.file_option)
    if "copies" in options.parts:
        yield from copies.measure(options.program, json.loads((options.labels / "copies.json").read_text()), log)


def main() -> None:
    parser = argparse.ArgumentParser("python -m tests.evaluations.mature", description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("mirrors", type=Path, help="a folder of clones, as OWNER+NAME or OWNER+NAME/repo")
    parser.add_argument("--labels", type=Path, required=True, help="the folder of the label files")
    parser.add_argument("--parts", type=parts, default=set(PARTS), help=f"some of {','.join(PARTS)}")
    parser.add_argument("--file-option", help="the option of teach that gets each note's files: path")
    parser.add_argument(
        "--feedback",
        choices=["none", "needed", "relevant"],
        default="none",
        help="which of its lessons each conversation reports as helpful",
    )
    parser.add_argument("--log", type=Path, default=Path(os.devnull), help="details as JSON lines, which quote notes")
    options = parser.parse_args()
    with options.log.open("w") as file:

        def log(**entry: object) -> None:
            print(json.dumps(entry, default=sorted), file=file, flush=True)

        for line in measure(options, log):
            print(line, flush=True)


if __name__ == "__main__":
    main()

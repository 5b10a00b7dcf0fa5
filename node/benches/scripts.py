#!/usr/bin/env python3
"""The time that Folklore adds to a round of a script, at the daemon and through a gateway.

Each round has one call, which is checked against its tool's strict schema and answered at once. Also compares one
script of 100 rounds with ten of 10. Exits with 1 if a script returns a wrong result.
"""

import argparse
import json
import subprocess
import tempfile
import time
from collections import defaultdict
from contextlib import ExitStack, closing
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from statistics import median, quantiles

from back_office import prose
from events import Json, daemon
from gateway import gateway, post, upstream

RESULT_BYTES = 2_000
# A model's turn lies between two scripts, and the next one's process starts meanwhile.
PAUSE_SECONDS = 0.05
CODE = """
let sum = 0;
for (let id = 0; id < ROUNDS; id++) {
    const [row] = yield [["read_row", {id}]];
    sum += JSON.parse(row).id;
}
return sum;
"""


@dataclass
class Route:
    connection: HTTPConnection
    path: str
    headers: dict[str, str]
    tools: list[Json | str]

    def timed(self, body: Json) -> tuple[Json, float]:
        start = time.perf_counter()
        reply, _ = post(self.connection, self.path, body, {"Content-Type": "application/json", **self.headers})
        return json.loads(reply), 1000 * (time.perf_counter() - start)


def strict_tool(name: str) -> Json:
    """A definition of about 1 kB, whose only needed argument is `id`."""
    optional = {f"filter_{n}": {"type": ["string", "null"], "description": prose(80)} for n in range(6)}
    properties = {"id": {"type": "integer", "minimum": 0}, **optional}
    schema = {"type": "object", "properties": properties, "required": list(properties), "additionalProperties": False}
    return {"type": "function", "function": {"name": name, "parameters": schema, "strict": True}}


def timed_script(route: Route, rounds: int) -> list[float]:
    """The milliseconds of each request, from the one that starts the script to the one that ends it."""
    time.sleep(PAUSE_SECONDS)
    text = prose(RESULT_BYTES)
    reply, milliseconds = route.timed({"code": CODE.replace("ROUNDS", str(rounds)), "tools": route.tools})
    times = [milliseconds]
    while reply["calls"]:
        results = [{"text": json.dumps({**call["arguments"], "text": text})} for call in reply["calls"]]
        reply, milliseconds = route.timed({"script": reply["script"], "round": reply["round"], "results": results})
        times.append(milliseconds)
    if not reply["text"].endswith(f"read_row {rounds}]\n{sum(range(rounds))}"):
        raise SystemExit(f"a script has ended with: {reply['text']}")
    return times


def measure(route: Route) -> dict[str, list[float]]:
    long = timed_script(route, 100)
    short = [timed_script(route, 10) for _ in range(10)]
    return {
        "a round": long[1:-1],
        "a script's start": [times[0] for times in short],
        "the last of 10 rounds": [times[-1] for times in short],
        "one script of 100 rounds": [sum(long)],
        "ten scripts of 10 rounds": [sum(map(sum, short))],
    }


def cell(times: list[float]) -> str:
    return f"{median(times):.2f} ({quantiles(times, n=20, method='inclusive')[-1]:.2f})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--repeats", type=int, default=20, help="at least 2 [default: 20]")
    parser.add_argument("--schemas", type=int, default=50, help="the agent's tools; 0 gives one name [default: 50]")
    options = parser.parse_args()
    names = ["read_row", *(f"other_{n}" for n in range(1, options.schemas))]
    tools: list[Json | str] = [strict_tool(name) if options.schemas else name for name in names]
    times: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    with tempfile.TemporaryDirectory() as scratch, upstream() as model, ExitStack() as stack:
        home = Path(scratch, "home")
        subprocess.run([options.program, "--data", home, "init"], check=True, capture_output=True)
        stack.enter_context(daemon(options.program, home))
        address, _ = stack.enter_context(gateway(options.program, home, model))
        notice = json.loads((home / "daemon.json").read_text())
        to_daemon = stack.enter_context(closing(HTTPConnection(notice["http"])))
        to_gateway = stack.enter_context(closing(HTTPConnection(address)))
        routes = {
            "daemon": Route(to_daemon, "/v1/script", {"Authorization": f"Bearer {notice['token']}"}, tools),
            "gateway": Route(to_gateway, "/folklore/script", {}, tools),
        }
        for _ in range(options.repeats):
            for name, route in routes.items():
                for row, milliseconds in measure(route).items():
                    times[row][name] += milliseconds
    print(f"| median (95th percentile), ms | {' | '.join(routes)} |\n| --- | --- | --- |")
    for row, columns in times.items():
        print(f"| {row} | {' | '.join(map(cell, columns.values()))} |")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""How busy an import of reasoning traces keeps a model server, for one or more programs in turn.

The server is a mock whose slots sleep. Its load is measured from the first call on, with default settings.
"""

import argparse
import json
import random
import subprocess
import tempfile
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from events import daemon

SLOTS = 16
TERMS = ["rate", "area", "angle", "radius", "price", "weight", "length", "volume", "median", "slope", "share", "depth"]


def procedure(rng: random.Random) -> dict[str, str]:
    goal, first, second, third = rng.sample(TERMS, 4)
    return {
        "title": f"How does the {goal} follow from the {first}, the {second} and the {third}?",
        "applies_when": f"The {goal} is unknown",
        "content": f"I multiply the {first} by the {second}, and subtract the {third} to get the {goal}.",
    }


class Server(ThreadingHTTPServer):
    request_queue_size = 4 * SLOTS

    def __init__(self, call_seconds: float) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.call_seconds = call_seconds
        self.slots = threading.Semaphore(SLOTS)
        self.called = threading.Event()
        self.calls: list[tuple[float, float]] = []


class Handler(BaseHTTPRequestHandler):
    server: Server

    def do_POST(self) -> None:
        rng = random.Random(self.rfile.read(int(self.headers["Content-Length"])))
        seconds = self.server.call_seconds * rng.uniform(0.5, 1.5)
        with self.server.slots:
            start = time.monotonic()
            self.server.calls.append((start, start + seconds))
            self.server.called.set()
            time.sleep(seconds)
        message = {"role": "assistant", "content": json.dumps({"lessons": [procedure(rng) for _ in range(3)]})}
        body = json.dumps({"choices": [{"message": message, "finish_reason": "stop"}]}).encode()
        try:
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)
        except ConnectionError:
            pass  # The measurement has ended.

    def log_message(self, format: str, *args: object) -> None:
        pass


def measure(program: Path, scratch: Path, options: argparse.Namespace) -> str:
    traces = scratch / "traces.jsonl"
    rows = ({"question": f"What is twice {n}?", "reasoning": f"I add {n} to itself."} for n in range(options.traces))
    traces.write_text("".join(json.dumps(row) + "\n" for row in rows))
    home = scratch / "home"
    with Server(options.call_seconds) as server, daemon(program, home):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        model = ["--induce", "openai", "--model", "mock", "--base-url", f"http://127.0.0.1:{server.server_port}"]
        subprocess.check_output([program, "--data", home, "import", traces, "--max-calls", "50000", *model])
        if not server.called.wait(60):
            raise SystemExit("the model was not called")
        deadline = server.calls[0][0] + options.seconds
        time.sleep(max(deadline - time.monotonic(), 0))
        server.shutdown()
    busy = [min(end, deadline) - start for start, end in server.calls if start < deadline]
    return f"{len(busy)} calls, {sum(busy) / (SLOTS * options.seconds):.1%} of {SLOTS} slots busy"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+")
    parser.add_argument("--traces", type=int, default=1000)
    parser.add_argument("--call-seconds", type=float, default=4, help="the mean duration of a call")
    parser.add_argument("--seconds", type=float, default=120)
    options = parser.parse_args()
    for program in options.programs:
        with tempfile.TemporaryDirectory() as scratch:
            print(f"{program}: {measure(program.resolve(), Path(scratch), options)}")


if __name__ == "__main__":
    main()

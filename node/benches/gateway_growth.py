#!/usr/bin/env python3
"""What a long conversation costs the gateway and the daemon, beside nginx, and a graded run's syncs. Linux only.

The bank is a fleet's, with one rule. Folklore gets every request of a conversation, and nginx only the measured ones.
"""

import argparse
import base64
import itertools
import json
import os
import random
import re
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from itertools import islice
from pathlib import Path

from events import QUIET, Json, cpu_seconds, daemon, import_lines
from gateway import gateway, post, upstream
from gateway_load import SETTLE_SECONDS, SYSTEM_PROMPT, TOOLS, MockModel, is_listening
from support_bank import RULE_LESSON, init_home

WORDS = ["the", "of", "account", "ledger", "payment", "was", "settled", "on", "card", "and", "customer", "transfer"]
# The number of requests that one figure averages.
WINDOW = 10
RANDOM = random.Random(0)


class Model(MockModel):
    """Sends the message in the header `Reply`."""

    def completion(self, _request: bytes) -> Json:
        return {"choices": [{"index": 0, "message": json.loads(self.headers["Reply"]), "finish_reason": "tool_calls"}]}


@dataclass
class Request:
    headers: dict[str, str]
    body: bytes


@dataclass
class Proxy:
    address: str
    pids: list[int]
    gives_lessons: bool

    def send(self, requests: Iterable[Request], pause: float = 0) -> None:
        with closing(HTTPConnection(self.address)) as connection:
            for request in requests:
                connection.request("POST", "/v1/chat/completions", request.body, request.headers)
                response = connection.getresponse()
                response.read()
                if response.getheader("Briefed") != str(self.gives_lessons):
                    raise SystemExit(f"a request failed or lost its lesson: status {response.status}")
                time.sleep(pause)

    def cpu_ms(self, requests: list[Request]) -> list[float]:
        """Each process's mean CPU time for a request."""
        time.sleep(SETTLE_SECONDS)
        before = {pid: cpu_seconds(pid) for pid in self.pids}
        self.send(requests)
        time.sleep(SETTLE_SECONDS)
        return [1000 * (cpu_seconds(pid) - before[pid]) / len(requests) for pid in self.pids]


def prose(size: int) -> str:
    return "\n".join(" ".join(RANDOM.choices(WORDS, k=12)) for _ in range(size // 60 + 1))[:size]


def every_fifth_fails(step: int) -> str:
    error = "" if step % 5 else f"Error: ledger {RANDOM.randbytes(3).hex()} {prose(30)} not found\n"
    return json.dumps({"exit_code": int(bool(error)), "output": error + prose(150)})


def conversation(run: str, output: Callable[[int], str], image_bytes: int = 0) -> Iterator[Request]:
    """Endless requests, each with one more call and its result."""
    new: list[Json] = [{"role": "system", "content": SYSTEM_PROMPT}, {"role": "user", "content": f"Refund {run}."}]
    messages: list[bytes] = []
    for step in itertools.count(1):
        messages += (json.dumps(message).encode() for message in new)
        function = {"name": "get_account", "arguments": json.dumps({"page": step})}
        call = {"id": f"call_{os.urandom(12).hex()}", "type": "function", "function": function}
        reply = {"role": "assistant", "tool_calls": [call]}
        body = b'{"model": "gpt-4o", "tools": %b, "messages": [%b]}' % (json.dumps(TOOLS).encode(), b",".join(messages))
        yield Request({"Content-Type": "application/json", "Folklore-Run": run, "Reply": json.dumps(reply)}, body)
        new = [reply, {"role": "tool", "tool_call_id": call["id"], "content": output(step)}]
        if image_bytes:
            url = "data:image/png;base64," + base64.b64encode(RANDOM.randbytes(image_bytes)).decode()
            new.append({"role": "user", "content": [{"type": "image_url", "image_url": {"url": url}}]})


@contextmanager
def nginx(program: Path, model: str, scratch: Path) -> Iterator[Proxy]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    folders = "".join(f"{it}_temp_path {it};" for it in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (scratch / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid nginx.pid; events {{}}
        http {{
            access_log off; {folders} client_max_body_size 64m; client_body_buffer_size 64m;
            proxy_http_version 1.1; proxy_set_header Connection ""; proxy_buffering off;
            upstream model {{ server {model}; keepalive 32; }}
            server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass http://model; }} }}
        }}""")
    with subprocess.Popen([program, "-p", scratch, "-c", "nginx.conf", "-e", "stderr"]) as process:
        try:
            while not is_listening(port):
                if process.poll() is not None:
                    raise SystemExit("nginx did not start")
                time.sleep(0.1)
            yield Proxy(f"127.0.0.1:{port}", [process.pid], gives_lessons=False)
        finally:
            process.terminate()


def measure_sizes(folklore: Proxy, peer: Proxy) -> None:
    for label, steps, requests in [
        ("100 steps", 100, conversation("wide", lambda _: prose(42_000))),
        ("1,000 steps", 1000, conversation("long", lambda _: prose(3750))),
        ("images", 25, conversation("images", lambda _: prose(150), image_bytes=150_000)),
    ]:
        folklore.send(islice(requests, steps - WINDOW))
        measured = list(islice(requests, WINDOW))
        gateway_ms, daemon_ms = folklore.cpu_ms(measured)
        (peer_ms,) = peer.cpu_ms(measured)
        times = f"gateway {gateway_ms:.1f} + daemon {daemon_ms:.1f} ms, nginx {peer_ms:.1f} ms"
        print(f"4 MB, {label}: {times}: {(gateway_ms + daemon_ms) / peer_ms:.1f} times", flush=True)


def measure_errors(folklore: Proxy) -> None:
    """The late figure spans 128 steps, and so includes one periodic extraction from the whole window."""
    requests = conversation("errors", every_fifth_fails)
    folklore.send(islice(requests, 15))
    _, early = folklore.cpu_ms(list(islice(requests, WINDOW)))
    folklore.send(islice(requests, 245))
    _, late = folklore.cpu_ms(list(islice(requests, 128)))
    print(
        f"every fifth call fails: daemon {early:.1f} ms early, {late:.1f} ms late: {late / early:.1f} times", flush=True
    )


def graded_run(folklore: Proxy, pause: float) -> None:
    run = f"case-{RANDOM.randrange(10**6)}"
    folklore.send(islice(conversation(run, lambda _: prose(300)), 3), pause)
    with closing(HTTPConnection(folklore.address)) as connection:
        post(connection, "/folklore/end", {"outcome": "success"}, {"Folklore-Run": run})


def count_syncs(folklore: Proxy, pause: float, trace: Path) -> int:
    command = ["strace", "-f", "-e", "trace=fsync,fdatasync", "-o", str(trace), *(f"-p{pid}" for pid in folklore.pids)]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as tracer:
        try:
            if not all(tracer.stderr and "attached" in tracer.stderr.readline() for _ in folklore.pids):
                raise SystemExit("strace cannot attach")
            graded_run(folklore, pause)
            time.sleep(2 * SETTLE_SECONDS)
        finally:
            tracer.send_signal(signal.SIGINT)
            tracer.communicate()
    return len(re.findall(r"sync\(", trace.read_text()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--nginx", type=Path, help="also measure requests of 4 MB, beside this program")
    options = parser.parse_args()
    os.environ["FOLKLORE_RECALL_RERANK"] = QUIET["FOLKLORE_RECALL_RERANK"] = "false"
    with tempfile.TemporaryDirectory() as scratch, upstream(Model) as model:
        home = Path(scratch, "home")
        init_home(options.program, home, is_fleet=True)
        with daemon(options.program, home) as daemon_pid, gateway(options.program, home, model) as (address, pid):
            import_lines(options.program, home, [RULE_LESSON])
            folklore = Proxy(address, [pid, daemon_pid], gives_lessons=True)
            # The first runs create files.
            for _ in range(2):
                graded_run(folklore, pause=0)
            for pause in 0, 1:
                counts = [count_syncs(folklore, pause, Path(scratch, "trace")) for _ in range(3)]
                print(f"syncs of graded runs with three requests, {pause} s apart: {counts}", flush=True)
            measure_errors(folklore)
            if options.nginx:
                with nginx(options.nginx, model, Path(scratch)) as peer:
                    measure_sizes(folklore, peer)


if __name__ == "__main__":
    main()

"""The program behind a desk's scripts: `DIR/ROLE` for models, and `DIR/status` for the operator."""

import json
import shlex
import sys
import time
from collections import Counter
from pathlib import Path

from .desk import Call, Desk, Worker
from .jobs import ROOT, write_script
from .locks import lock_any

WRITER = "writer"
REVISER = "reviser"
SCREENER = "screener"
AGENT = "agent"
ROLES = (WRITER, REVISER, SCREENER, AGENT)

PAGE_CHARS = 27_000
# A model keeps all that it has read, so a fresh one takes over after this much.
MAX_TOTAL_CHARS = 450_000
POLL_S = 1.0
IDLE_S = 40
# An idle model makes room sooner while calls wait for a fresh one.
IDLE_WITH_BACKLOG_S = 5
FINISHED = "You are done. Do not run this program again."
USAGE = """\
You are the assistant in a series of unrelated requests. Read each in full, and write its reply yourself, from that
request alone. A command may wait a minute. Never run `start` again; `{command} show` repeats the current request.

"""
REPLY_USAGE = """\
===== End of the request. Send your reply, which also prints the next request: =====
{command} reply <<'EOF'
ONE JSON OBJECT
EOF"""


def open_desk(folder: Path) -> Desk:
    """Writes the desk's scripts."""
    desk = Desk(folder)
    with lock_any([folder / "scripts.lock"]):
        for name in (*ROLES, "status"):
            command = shlex.join([sys.executable, "-S", "-m", __name__, str(folder), name])
            write_script(folder / name, f'#!/bin/sh\ncd {shlex.quote(str(ROOT))} && exec {command} "$@"\n')
    return desk


class Client:
    def __init__(self, desk: Desk, worker: Worker) -> None:
        self._desk = desk
        self._worker = worker
        self._command = shlex.join([str(desk.folder / worker.role), worker.id])

    def start(self) -> str:
        return USAGE.format(command=self._command) + self.more()

    def show(self) -> str:
        self._worker.chars_shown = 0
        return self.more()

    def more(self) -> str:
        worker = self._worker
        if not worker.call and not worker.is_dismissed:
            self._await_call()
        if not worker.call:
            return FINISHED
        text = self._desk.call(worker.call).text
        page = text[worker.chars_shown :]
        if len(page) > PAGE_CHARS:
            line_end = page.rfind("\n", PAGE_CHARS // 2, PAGE_CHARS)
            page = page[: line_end if line_end > 0 else PAGE_CHARS]
        heading = "" if worker.chars_shown else "===== A new request =====\n"
        worker.chars_shown += len(page)
        self._desk.save(worker)
        if worker.chars_shown < len(text):
            return f"{heading}{page}\n[continued: run `{self._command} more`]"
        return f"{heading}{page}\n\n{REPLY_USAGE.format(command=self._command)}"

    def reply(self, text: str) -> str:
        call = self._desk.call(self._worker.call) if self._worker.call else None
        if not call or self._worker.chars_shown < len(call.text):
            return f"Not sent: run `{self._command} more` first."
        try:
            _check_reply(call, text)
        except ValueError as error:
            return f"Not sent: {error}. Send the whole reply again."
        self._desk.answer(self._worker, call, text.strip())
        return self.more()

    def _await_call(self) -> None:
        worker = self._worker
        self._desk.save(worker)
        began = time.monotonic()
        while worker.total_chars < MAX_TOTAL_CHARS:
            if self._desk.assign(worker):
                return
            has_backlog = any(call.role == worker.role for call in self._desk.waiting())
            if time.monotonic() - began >= (IDLE_WITH_BACKLOG_S if has_backlog else IDLE_S):
                break
            time.sleep(POLL_S)
        worker.is_dismissed = True
        self._desk.save(worker)


def _check_reply(call: Call, text: str) -> None:
    reply = json.loads(text)
    if not isinstance(reply, dict):
        raise ValueError("expected a JSON object")
    if not call.keys:
        return
    if missing := [key for key in call.keys if not isinstance(reply.get(key), str)]:
        raise ValueError(f"expected a string for {', '.join(missing)}")
    if unknown := sorted(reply.keys() - call.keys):
        raise ValueError(f"unknown keys {', '.join(unknown)}")


def fresh_models_needed(calls: list[Call], workers: list[Worker]) -> int:
    """The fewest models that must join these workers for all the calls to be answered."""
    available = [worker for worker in workers if worker.total_chars < MAX_TOTAL_CHARS]
    needed = 0
    for project, count in Counter(call.project for call in calls).items():
        wanted = 1 if project is None else count
        needed = max(needed, wanted - sum(project not in worker.projects for worker in available))
    return needed


def status(desk: Desk) -> str:
    lines = []
    for role in ROLES:
        calls = [call for call in desk.waiting() if call.role == role]
        workers = [worker for worker in desk.active_workers() if worker.role == role]
        if not calls and not workers:
            continue
        busy = sum(worker.call is not None for worker in workers)
        longest_wait = max((time.time() - call.posted_at for call in calls), default=0)
        lines.append(
            f"{role}: {len(calls)} calls about {len({call.project for call in calls})} projects wait "
            f"(the oldest for {longest_wait:.0f} s); {busy} models busy, {len(workers) - busy} idle; "
            f"fresh models: {fresh_models_needed(calls, workers)} needed, up to {len(calls)} could start now"
        )
    return "\n".join(lines) or "No call waits."


def respond(desk: Desk, role: str, arguments: list[str]) -> str:
    clients = {worker.id: Client(desk, worker) for worker in desk.workers() if worker.role == role}
    match arguments:
        case ["start"]:
            return Client(desk, Worker(role)).start()
        case [name, "more"] if name in clients:
            return clients[name].more()
        case [name, "show"] if name in clients:
            return clients[name].show()
        case [name, "reply"] if name in clients:
            return clients[name].reply(sys.stdin.read())
    return "Not sent: expected your id, and then `more`, `show` or `reply`. Only your first command is `start`."


def main() -> None:
    folder, script, *arguments = sys.argv[1:]
    desk = Desk(Path(folder))
    print(status(desk) if script == "status" else respond(desk, script, arguments))


if __name__ == "__main__":
    main()

"""The sites of a bank that keeps examples."""

import re
from collections.abc import Callable
from dataclasses import dataclass

from daemons import Daemon, wait_for
from folklore_memory import Memory

BANK = "fleet"
EXAMPLES_ON = ("--customer-data", "no", "--examples", "on")
KILN = "My kiln does not heat up."
LIKE_KILN = "Why does the kiln not heat?"
GLAZE = "Please send the invoice for the glaze."

NewDaemon = Callable[[], Daemon]


def answers_in(text: str) -> list[str]:
    return re.findall(r"^\| (?:Answer|Tool call): (.*)$", text, re.MULTILINE)


@dataclass
class Site:
    daemon: Daemon

    def memory(self, project: str | None = None) -> Memory:
        return Memory(home=self.daemon.home, bank=BANK, project=project, autostart=False)

    def work(self, task: str, answer: str, *, expected: object = None, project: str | None = None) -> str:
        """Record a run, which passes unless another answer was expected. Returns its name."""
        with self.memory(project) as memory, memory.run(task, resume=False, recall=False) as run:
            # Runs with equal steps would be stored as one.
            run.step(f"respond: {answer}", think=run.name, recall=False)
            run.end(expected is None, expected=expected)
        return run.name

    def fail(self, task: str, answer: str) -> None:
        with self.memory() as memory, memory.run(task, resume=False, recall=False) as run:
            run.step(f"respond: {answer}", think=run.name, recall=False)
            run.end(False)

    def answers(self, task: str, project: str | None = None) -> list[str]:
        with self.memory(project) as memory:
            return answers_in(memory.context(task).text)

    def records(self) -> int:
        return sum(bank["records"] for bank in self.daemon.cli("status")["banks"])


def start(new_daemon: NewDaemon, *flags: str) -> Site:
    daemon = new_daemon().start()
    daemon.cli("bank", "create", BANK, *flags)
    daemon.cli("bank", "policy", BANK, *EXAMPLES_ON)
    return Site(daemon)


def join(owner: Site, new_daemon: NewDaemon, *flags: str) -> Site:
    daemon = new_daemon().start()
    daemon.cli("bank", "join", owner.daemon.cli("bank", "invite", BANK)["ticket"], *flags)
    daemon.cli("sync", "--wait")
    return Site(daemon)


def agree(sites: list[Site], task: str, answers: list[str]) -> None:
    wait_for(lambda: all(site.answers(task) == answers for site in sites), f"{answers} at every site")

"""Sites that share a bank, with a scripted model at the first and scripted agents that are graded."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass

from daemons import Daemon, wait_for
from folklore_memory import Memory
from gateways import Upstream, chat

BANK = "fleet"
PROJECT = "example.com/acme/depot"
CORRECTION = "That is not our way."
# A lesson that always hurts is stopped after about 14 runs. The chance that this many do not suffice is negligible.
MAX_RUNS = 400


def operation(subject, text, **fields):
    return {"quote": CORRECTION, "action": "add", "kind": "convention", "text": text, "when": [subject], **fields}


@dataclass
class Site:
    daemon: Daemon
    memory: Memory

    def offered(self, subject):
        """The block outside a run, from which no trial withholds."""
        return self.memory.context(f"Quote the {subject}.").text

    def record(self, subject):
        """The line about the results of the subject's lesson."""
        return "".join(re.findall(r"^\(Record: (.*)\)$", self.offered(subject), re.MULTILINE))

    def work(self, subject, passes: Callable[[str], bool | None], **options):
        """Do a run, whose grade `passes` gives from its block. Returns the ended run."""
        with self.memory.run(f"Quote the {subject}.", resume=False, **options) as run:
            run.step("respond: 2", recall=False)
            run.end({True: "success", False: "failure", None: "unknown"}[passes(run.context.text)])
        return run

    def work_until(self, subject, passes, is_done):
        for _ in range(MAX_RUNS):
            self.work(subject, passes)
            if is_done():
                return
        raise AssertionError(f"not done after {MAX_RUNS} runs: {self.offered(subject)}")

    def review(self):
        return {item["id"]: item for item in self.daemon.cli("review")["lessons"]}


class Fleet:
    def __init__(self, new_daemon: Callable[[], Daemon], model: Upstream, *policy: str):
        self.model = model
        self.sites: list[Site] = []
        self._new_daemon = new_daemon
        self.answer(lambda prompt: [])
        daemon = new_daemon()
        daemon.cli("init")
        induction = f"provider = 'openai'\nmodel = 'm'\nurl = '{model.url}'\nended = false\nepisodes = true\n"
        (daemon.home / "folklore.toml").write_text(f"[induction]\n{induction}screen = false\n")
        daemon.start().cli("bank", "create", BANK)
        daemon.cli("bank", "use", BANK)
        if policy:
            daemon.cli("bank", "policy", BANK, *policy)
        self.owner = self._add(daemon)

    def join(self, *flags):
        daemon = self._new_daemon().start()
        daemon.cli("bank", "join", self.owner.daemon.cli("bank", "invite", BANK)["ticket"], *flags)
        daemon.cli("sync", "--wait")
        return self._add(daemon)

    def answer(self, operations: Callable[[str], list]):
        def respond(handler, request):
            answer = {"operations": operations(request.json["messages"][-1]["content"])}
            handler.reply(json.dumps(chat("id", None, json.dumps(answer))[0]).encode())

        self.model.respond = respond

    def prompts(self, containing):
        prompts = [request.json["messages"][-1]["content"] for request in self.model.received]
        return [prompt for prompt in prompts if containing in prompt]

    def learn(self, subject, text, **fields):
        """The owner's model writes a lesson from a corrected run. Returns its id."""
        self.answer(lambda prompt: [operation(subject, text, **fields)])
        with self.owner.memory.run(f"Quote the {subject}.", resume=False, recall=False) as run:
            run.step("respond: 1")
            run.end("failure", correction=CORRECTION)
        self.settle()
        self.answer(lambda prompt: [])
        [lesson] = self.owner.memory.context(f"Quote the {subject}.").lessons
        return lesson

    def settle(self):
        wait_for(lambda: self.owner.daemon.cli("jobs")["waiting"] == 0, "the model's jobs")
        assert not self.owner.daemon.cli("jobs")["jobs"]
        self.sync()

    def sync(self):
        """Publish each site's results, and bring them to all others."""
        members = self.sites[1:]
        for site in [self.owner, *members, *members] if members else []:
            site.daemon.cli("sync", "--wait")
        self.owner.daemon.cli("sync")

    def close(self):
        for site in self.sites:
            site.memory.close()

    def _add(self, daemon):
        self.sites.append(Site(daemon, Memory(home=daemon.home, bank=BANK, project=PROJECT, autostart=False)))
        return self.sites[-1]

"""A fleet whose agent decides warranty claims, with a scripted writer that remembers nothing between calls."""

import json
import re
import threading
from collections.abc import Callable
from typing import Any

import httpx

from daemons import TIMEOUT, Daemon, wait_for
from gateways import Handler, Json, Received, Upstream, chat

SYSTEM = "You decide the warranty claims of a shop for kitchen goods. Answer with one word."
HEADING = "For a warranty claim, go by the part:"
PROJECT = "project:desk"


def lessons_in(prompt: str) -> dict[str, str]:
    """The text of each lesson that may be replaced, by its label."""
    found = re.findall(r"^(L\d+)(.*):\n((?:> .*\n)+)", prompt, re.MULTILINE)
    return {label: re.sub(r"(?m)^> ", "", text) for label, marks, text in found if "cannot" not in marks}


def is_about_playbook(prompt: str) -> bool:
    return "\nThe playbook's texts have " in prompt


def answers_in(text: str) -> dict[str, str]:
    return dict(re.findall(r"- (\w+): (\w+)", text))


def failures_in(text: str) -> dict[str, str]:
    return dict(re.findall(r"Part: (\w+).*\n(?:.+\n|\n(?=CORRECTION))*?> The expected answer is: (\w+)", text))


def rule(text: str, quote: str = "The expected answer is", **fields: Any) -> Json:
    usual = {"action": "add", "kind": "strategy", "title": "Warranty decisions", "when": ["warranty claim"]}
    return usual | {"quote": quote, "text": text} | fields


def one_rule(prompt: str) -> list[Json]:
    """Keeps one lesson, with a line for each part. New failures outrank the lessons, and those the earlier runs."""
    before, new = prompt.split("\nCONVERSATION\n")
    lessons = {label: text for label, text in lessons_in(before).items() if HEADING in text}
    known = answers_in("".join(sorted(lessons.values())))
    answers = failures_in(before) | known | failures_in(new)
    if answers == known and len(lessons) < 2:
        return []
    text = "\n".join([HEADING, *(f"- {part}: {answer}" for part, answer in sorted(answers.items()))])
    operation = rule(text, HEADING) if "(to merge)" in prompt else rule(text)
    if lessons:
        first, *others = lessons
        operation |= {"action": "replace", "id": first, "merges": others}
    return [operation]


class Site:
    def __init__(self, daemon: Daemon) -> None:
        self.daemon = daemon
        self.node = daemon.cli("status")["node"]
        self.prompts: list[str] = []
        self.client = httpx.Client(timeout=TIMEOUT, trust_env=False, verify=False)

    def get(self, route: str) -> Any:
        return self.client.get(f"{self.daemon.url}/v1/{route}", headers=self.daemon.headers).json()

    def post(self, route: str, **body: Any) -> Any:
        response = self.client.post(f"{self.daemon.url}/v1/{route}", json=body, headers=self.daemon.headers)
        assert response.is_success, response.text
        return response.json()

    def begin(self, name: str, part: str, note: str = "", system: str = SYSTEM, project: str = PROJECT) -> str:
        task = f"Decide this warranty claim. Part: {part}. {note}"
        return self.post("begin", name=name, task=task, tags=[project], system_prompt=system)["run"]

    def decide(self, part: str, expected: str | None = None, name: str = "", **run: str) -> None:
        """Plays and grades a run that answers `replace`. It passes unless another answer is `expected`."""
        handle = self.begin(name or part, part, **run)
        self.post("step", run=handle, n=1, action="respond: replace", observation="")
        self.post(
            "end", run=handle, **{"outcome": "failure", "expected": expected} if expected else {"outcome": "success"}
        )

    def learn(self, part: str, expected: str | None = None, **run: str) -> None:
        self.decide(part, expected, **run)
        self.read_held_runs()

    def read_held_runs(self) -> None:
        self.post("jobs/retry", id="attempts")
        self.settle()

    def jobs(self) -> Json:
        return self.get("jobs")

    def settle(self) -> None:
        wait_for(lambda: not self.jobs()["waiting"], "the writer")

    def ids(self) -> list[str]:
        return sorted(lesson["id"] for lesson in self.post("list")["lessons"])

    def advice(self) -> str:
        return (
            self.post("context", query="Decide this warranty claim.", project=PROJECT.split(":")[1]).get("text") or ""
        )

    def restart(self) -> None:
        self.daemon.kill()
        self.daemon.start()


class Fleet:
    def __init__(self, new_daemon: Callable[[], Daemon], upstream: Upstream) -> None:
        self.new_daemon = new_daemon
        self.upstream = upstream
        self.url = upstream.url
        self.sites: list[Site] = []
        self.write: Callable[[str], list[Json] | str] = one_rule
        # What the writer clears when it is asked about doubtful words.
        self.general_words: list[str] = []
        # Its answer when it is asked whether a result has ordered some lines. By default, it ignores the question.
        self.judge: Callable[[str], Json] = lambda _: {}
        # Its edits of a doubtful routine, and the prompts that have asked for some.
        self.edits: list[Json] = []
        self.doubts: list[str] = []
        # Its answer when it is asked which replies are complaints, and the prompts that have asked.
        self.find_complaints: Callable[[str], Json] = lambda _: {"complaints": []}
        self.searches: list[str] = []
        self.may_answer = threading.Event()
        self.may_answer.set()
        upstream.respond = self.respond

    def respond(self, handler: Handler, request: Received) -> None:
        if request.method == "GET":
            return handler.reply(b'{"id": "writer", "data": [{"id": "writer"}]}')
        prompt = "".join(message["content"] for message in request.json["messages"][1:2])
        answer: list[Json] | str = []
        if prompt.startswith("REPLIES\n"):
            self.searches.append(prompt)
            answer = json.dumps(self.find_complaints(prompt))
        elif "EXISTING LESSONS" in prompt:
            self.sites[int(request.path.split("/")[1])].prompts.append(prompt)
            self.may_answer.wait(TIMEOUT)
            answer = self.write(prompt)
        elif "\nNOTE 1\n" in prompt:
            answer = json.dumps({"terms": self.general_words} | self.judge(prompt))
        elif "\nWORDS\n" in prompt:
            answer = json.dumps({"terms": self.general_words})
        elif "\nTHE DOUBT\n" in prompt:
            self.doubts.append(prompt)
            answer = json.dumps({"edits": self.edits})
        text = (
            answer
            if isinstance(answer, str)
            else json.dumps({"operations": answer, "terms": list(answers_in(json.dumps(answer)))})
        )
        return handler.reply(json.dumps(chat("id", None, text)[0]).encode())

    def add_site(self, speedup: int = 10, **settings: Any) -> Site:
        daemon = self.new_daemon()
        daemon.speedup = speedup
        model = ["--model", "writer", "--model-url", f"{self.url}/{len(self.sites)}/v1"]
        if self.sites:
            daemon.cli("fleet", "join", self.sites[0].daemon.cli("fleet", "init")["ticket"], *model)
        else:
            daemon.cli("fleet", "init", *model)
        daemon.stop()
        file = daemon.home / "folklore.toml"
        for key, value in ({"screen": "false"} | settings).items():
            line = "" if value is None else f"{key} = {value}\n"
            file.write_text(
                re.sub(rf"(?m)^{key} = .*\n", "", file.read_text()).replace("[induction]\n", f"[induction]\n{line}")
            )
        self.sites.append(Site(daemon.start()))
        return self.sites[-1]

    def split(self, *groups: list[Site]) -> None:
        """Lets only the sites of one group reach each other."""
        for group in groups:
            for site in group:
                for other in self.sites:
                    if other is not site:
                        site.post("block", peer=other.node, blocked=other not in group)

    def heal(self) -> None:
        self.split(self.sites)
        self.sync()

    def sync(self) -> None:
        for site in self.sites:
            site.post("sync")

    def agree_on(self, answers: dict[str, str], lessons: int = 1) -> None:
        def is_agreed() -> bool:
            self.sync()
            ids = self.sites[0].ids()
            return len(ids) == lessons and all(
                site.ids() == ids and answers_in(site.advice()) == answers for site in self.sites
            )

        wait_for(is_agreed, f"equal rules with {answers}")
        for site in self.sites:
            site.settle()

    def calls(self) -> int:
        return sum(len(site.prompts) for site in self.sites)

"""Records every request that the writer gets, and the lessons that come of its scripted answers.

A recording is the same on every run, because each step waits until the writer is idle. A scenario must avoid what
depends on random ids: trials, and the order of runs in an automatic contrast.
"""

import csv
import dataclasses
import json
import re
import secrets
import subprocess
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import httpx

from daemons import TIMEOUT, Daemon, wait_for
from gateways import Handler, Json, Received, chat, gateway, serving
from routes import BANK, PROJECT, ROUTES, Call, Job, Site

Answer = Json | str | Callable[[str], Json | str]
"""The JSON of an answer, its raw text, or a function that makes either from the user prompt."""


@dataclass
class Step(Call):
    """A tool call. Without a `tool`, the agent only says something, and `result` is the user's reply."""

    said: str = ""
    is_parallel: bool = False
    """It is in the same model response as the call before it."""


@dataclass
class Case(Job):
    """A job with all that a route can carry. With the outcome `unknown`, it has no grade."""

    calls: list[Step]
    system: str = ""
    score: float | None = None
    reason: str | None = None
    tools: tuple[Json, ...] = ()
    """The definitions in a gateway's request. By default, it has the names of the called tools."""

    def grade(self) -> Json:
        verdict = {"outcome": self.outcome} if self.score is None else {"score": self.score, "pass_mark": 1}
        texts = {"correction": self.correction, "expected": self.expected, "reason": self.reason}
        return verdict | {name: text for name, text in texts.items() if text}

    def overcome_errors(self) -> list[str]:
        passed = {call.action for call in self.calls if not call.has_failed}
        return [call.result for call in self.calls if call.has_failed and call.action in passed]

    def steps(self) -> list[Json]:
        steps = []
        for call in self.calls:
            step = {"action": call.action if call.tool else f"respond: {call.said}", "observation": call.result}
            if call.tool and call.said:
                step["think"] = call.said
            steps.append(step)
        return [*steps, {"action": f"respond: {self.answer}", "observation": ""}]

    def messages(self) -> list[Json]:
        messages: list[Json] = [{"role": "system", "content": self.system}] if self.system else []
        messages.append({"role": "user", "content": self.task})
        for number, call in enumerate(self.calls):
            if not call.tool:
                messages += [{"role": "assistant", "content": call.said}, {"role": "user", "content": call.result}]
                continue
            if not call.is_parallel:
                response = {"role": "assistant", "content": call.said or None, "tool_calls": []}
                messages.append(response)
            function = {"name": call.tool, "arguments": json.dumps(call.arguments)}
            response["tool_calls"].append({"id": f"{self.name}-{number}", "type": "function", "function": function})
            messages.append({"role": "tool", "tool_call_id": f"{self.name}-{number}", "content": call.result})
        return [*messages, {"role": "assistant", "content": self.answer}]


def operations(*items: Json, **lists: list[str]) -> Json:
    return {"operations": list(items), **lists}


def add(quote: str, text: str, **fields: Any) -> Json:
    return {"quote": quote, "action": "add", "kind": "strategy", "text": text, **fields}


def replace(old: str, quote: str, text: str, **fields: Any) -> Answer:
    """An answer that replaces the existing lesson which has the words `old`."""
    return lambda prompt: operations(add(quote, text, action="replace", id=label_of(old, prompt), **fields))


def label_of(words: str, prompt: str) -> str:
    lessons = re.findall(r"^(L\d+).*:\n((?:> .*\n)+)", prompt, re.MULTILINE)
    return next((label for label, text in lessons if words in text), "not shown")


def last_actions(prompt: str) -> list[Json]:
    """Evidence for an induction: the last call of each run, or else its answer, up to its first number."""
    evidence = []
    for number, run in enumerate(re.split(r"(?m)^RUN \d+\n", prompt)[1:], 1):
        actions = re.findall(r"^step (\d+)\n(?:thought:\n(?:> .*\n)+)?action:\n> ([^\d\n]{1,60})", run, re.MULTILINE)
        calls = [action for action in actions if not action[1].startswith("respond")]
        step, quote = (calls or actions)[-1]
        evidence.append({"quote": quote, "run": number, "step": int(step)})
    return evidence


def induced(title: str, content: str, **fields: Any) -> Answer:
    lesson = {"applies_when": f"A request about this: {title}", "content": content, "title": title}
    return lambda prompt: {"lessons": [{"evidence": last_actions(prompt), **lesson, **fields}]}


def verdict(outcome: str) -> Answer:
    return lambda prompt: {"evidence": last_actions(prompt), "reason": "The last call shows it.", "verdict": outcome}


def kind_of(system: str) -> str:
    """Which of a step's answers a request gets."""
    for kind, words in [
        ("writer", '"operations"'),
        ("judge", "You judge whether"),
        ("test", "You stand in for an agent"),
        ("contrast", "side by side"),
        ("procedures", "subquestions"),
        ("procedures", "a worked solution"),
    ]:
        if words in system:
            return kind
    return "lessons"


class Recording:
    """A scripted writer, the sites that it serves, and the text that they have produced so far."""

    def __init__(self, folder: Path, exits: ExitStack) -> None:
        self.folder = folder
        self.exits = exits
        self.sites: list[RecordedSite] = []
        self.answers: dict[str, Answer | list[Answer]] = {}
        self.prompts: list[str] = []
        self.may_answer = threading.Event()
        self.may_answer.set()
        self.server = exits.enter_context(serving())
        self.server.respond = self._respond
        self._sections: list[str] = []
        self._first_requests: dict[str, int] = {}
        self._lesson_numbers: dict[str, int] = {}
        self._problems: Counter[str] = Counter()

    def text(self) -> str:
        return "\n".join(self._sections).replace(self.server.url, "URL") + "\n"

    def note(self, text: str) -> None:
        self._sections.append(text)

    def add_site(self, trials: str = "off", **settings: Any) -> "RecordedSite":
        """A site of one fleet, with these `induction` settings. `None` removes a setting."""
        daemon = Daemon(self.folder / f"site{len(self.sites)}" / "home")
        daemon.speedup = 20
        daemon.home.parent.mkdir(parents=True)
        self.exits.callback(daemon.stop)
        self._create_home(daemon, trials)
        file = daemon.home / "folklore.toml"
        text = file.read_text()
        # On a busy machine, the usual wait could pass between two hooks, and split a conversation's reflection.
        for key, value in ({"screen": False, "episode_wait_s": 3_600} | settings).items():
            line = "" if value is None else f"{key} = {json.dumps(value)}\n"
            text = re.sub(rf"(?m)^{key} = .*\n", "", text).replace("[induction]\n", f"[induction]\n{line}")
        file.write_text(text)
        self.sites.append(RecordedSite(self, daemon.start()))
        return self.sites[-1]

    def _create_home(self, daemon: Daemon, trials: str) -> None:
        model = ["--model", "writer", "--model-url", f"{self.server.url}/v1"]
        if self.sites:
            daemon.cli("fleet", "join", self.sites[0].daemon.cli("fleet", "init")["ticket"], *model)
        else:
            daemon.cli("fleet", "init", *model, "--trials", trials)
        daemon.stop()

    @contextmanager
    def step(self, title: str, **answers: Answer | list[Answer]) -> Iterator[None]:
        """Records what its block causes. `answers` are by `kind_of`, and a list has one for each objection too."""
        self.note(f"\n======== {title}")
        self.answers = answers
        yield
        for site in self.sites:
            site.settle()
        self._note_lessons(self.sites[0])

    def _note_lessons(self, site: "RecordedSite") -> None:
        listed = site.post("list", limit=200)["lessons"]
        shown = [site.post("show", id=it["id"]) for it in listed if it["id"] not in self._lesson_numbers]
        for it in sorted(shown, key=lambda it: (it["lesson"]["title"], it["lesson"]["content"])):
            lesson = it["lesson"]
            lesson_id = lesson.pop("id")
            self._lesson_numbers[lesson_id] = len(self._lesson_numbers) + 1
            changes = site.post("show/history", id=lesson_id)["changes"]
            replaced = {old for change in changes if change["id"] == lesson_id for old in change.get("replaces", [])}
            lesson["replaces"] = sorted(self._lesson_numbers.get(old, 0) for old in replaced)
            lesson["evidence"] = [claim["evidence"] for claim in it["claims"] if claim.get("evidence")]
            fields = [f"{name}: {json.dumps(value, ensure_ascii=False)}" for name, value in lesson.items() if value]
            self.note("\n".join([f"---- lesson {self._lesson_numbers[lesson_id]}", *fields]))
        states = sorted((self._lesson_numbers[it["id"]], it["state"]) for it in listed)
        self.note("---- listed: " + (", ".join(f"{number} {state}" for number, state in states) or "none"))
        problems = Counter(f"in review: {it['reason']}\n{it['text']}" for it in site.post("review")["lessons"])
        problems.update(f"unfinished job: {job.get('reason')}" for job in site.jobs()["jobs"])
        for problem in sorted((problems - self._problems).elements()):
            self.note(f"---- {problem}")
        for problem in sorted((self._problems - problems).elements()):
            self.note(f"---- no longer {problem}")
        self._problems = problems

    def _respond(self, handler: Handler, request: Received) -> None:
        if request.method == "GET":
            return handler.reply(b'{"id": "writer", "data": [{"id": "writer"}]}')
        body = request.json
        if reply := body.get("reply"):
            choice = {"message": reply, "finish_reason": "tool_calls" if "tool_calls" in reply else "stop"}
            return handler.reply(json.dumps({"id": secrets.token_hex(8), "choices": [choice]}).encode())
        messages = body.pop("messages")
        # A search for complaints runs beside the writer's call, so it has no fixed place in a recording.
        if messages[1]["content"].startswith("REPLIES\n"):
            return handler.reply(json.dumps(chat("id", None, '{"complaints": []}')[0]).encode())
        answer = self._answer(messages)
        self._note_request(messages, body, answer)
        self.may_answer.wait(TIMEOUT)
        return handler.reply(json.dumps(chat("id", None, answer)[0]).encode())

    def _answer(self, messages: list[Json]) -> str:
        kind = kind_of(messages[0]["content"])
        answer = self.answers.get(kind, operations() if kind == "writer" else {"lessons": []})
        if isinstance(answer, list):
            objections = len(messages) // 2 - 1
            answer = answer[min(objections, len(answer) - 1)]
        if callable(answer):
            answer = answer(messages[1]["content"])
        return answer if isinstance(answer, str) else json.dumps(answer)

    def _note_request(self, messages: list[Json], options: Json, answer: str) -> None:
        """A text that an earlier request had, byte for byte, is only referred to."""
        number = len(self.prompts) + 1
        parts = [(message["role"], message["content"]) for message in messages]
        parts.append(("options and schema", json.dumps(options, ensure_ascii=False, separators=(",", ":"))))
        for name, text in parts:
            first = self._first_requests.setdefault(text, number)
            heading = f"---- request {number}, {name}"
            self.note(f"{heading}\n{text}" if first == number else f"{heading}: as in request {first}")
        self.note(f"---- answer {number}\n{answer}")
        self.prompts.append(messages[1]["content"])


class RecordedSite(Site):
    def __init__(self, recording: Recording, daemon: Daemon) -> None:
        checkout = daemon.home.with_name("desk")
        subprocess.run(["git", "init", "-q", checkout], check=True)
        subprocess.run(["git", "-C", checkout, "remote", "add", "origin", f"https://{PROJECT}.git"], check=True)
        super().__init__(daemon, checkout, f"{recording.server.url}/v1")
        self.recording = recording
        self.client = recording.exits.enter_context(httpx.Client(timeout=TIMEOUT, trust_env=False, verify=False))
        self.gateway_flags: list[str] = []
        self._gateway_url = ""

    def post(self, route: str, **body: Any) -> Any:
        response = self.client.post(f"{self.daemon.url}/v1/{route}", json=body, headers=self.daemon.headers)
        assert response.is_success, response.text
        return response.json()

    def jobs(self) -> Json:
        return self.client.get(f"{self.daemon.url}/v1/jobs", headers=self.daemon.headers).json()

    def has_title_with(self, words: str) -> bool:
        return any(words in lesson["title"] for lesson in self.post("list")["lessons"])

    def settle(self) -> None:
        """Has the writer read the runs that wait for others, whose hold would otherwise end by the clock."""
        self.post("jobs/retry", id="attempts")
        wait_for(lambda: not self.jobs()["waiting"], "the writer")

    def play(self, route: str, case: Case, **answers: Answer | list[Answer]) -> None:
        with self.recording.step(f"{route}: {case.name}", **answers):
            PLAYERS[route](self, case)

    def grade(self, run: str, job: Case) -> None:
        self.command("end", run, *(f"--{key.replace('_', '-')}={value}" for key, value in job.grade().items()))

    def gateway_url(self) -> str:
        if not self._gateway_url:
            started = gateway(self.daemon, self.recording.server.url, "--project", PROJECT, *self.gateway_flags)
            self._gateway_url = self.recording.exits.enter_context(started)
        return self._gateway_url

    def import_file(self, name: str, text: str, *flags: str) -> None:
        """The writer waits for the import's end, so that its first call cannot overtake the later rows."""
        file = self.checkout / name
        file.write_text(text, encoding="utf-8")
        self.recording.may_answer.clear()
        try:
            self.command("import", str(file), "--bank", BANK, "--induce", "openai", *flags)
        finally:
            self.recording.may_answer.set()


@contextmanager
def recording(folder: Path) -> Iterator[Recording]:
    with ExitStack() as exits:
        yield Recording(folder, exits)


def through_gateway(site: RecordedSite, case: Case) -> None:
    url = site.gateway_url()
    messages = case.messages()
    headers = {"Folklore-Run": case.name}
    names = sorted({call.tool for call in case.calls if call.tool})
    tools = [{"type": "function", "function": {"name": name, "parameters": {"type": "object"}}} for name in names]
    tools = list(case.tools) or tools
    for end, message in enumerate(messages):
        if message["role"] == "assistant":
            body = {"model": "writer", "messages": messages[:end], "tools": tools, "reply": message}
            site.client.post(f"{url}/v1/chat/completions", json=body, headers=headers).raise_for_status()
    # The extractor learns in the background, and its lesson may or may not be in time for the writer's prompt.
    for error in case.overcome_errors():
        wait_for(partial(site.has_title_with, error), "the extractor's fix")
    grade = {} if case.outcome == "unknown" else case.grade()
    response = site.client.post(f"{url}/folklore/end", json=grade, headers=headers)
    assert response.is_success, response.text


def through_hooks(site: RecordedSite, case: Case) -> None:
    def hook(event: str, **fields: Any) -> None:
        fields |= {"hook_event_name": event, "session_id": case.name, "cwd": str(site.checkout)}
        site.command("hook", "claude-code", "--bank", BANK, stdin=json.dumps(fields))

    hook("UserPromptSubmit", prompt=case.task)
    for number, call in enumerate(case.calls):
        tool = {"tool_name": call.tool, "tool_input": call.arguments, "tool_use_id": f"call-{number}"}
        if not call.tool:
            hook("Stop", last_assistant_message=call.said)
            hook("UserPromptSubmit", prompt=call.result)
        elif call.has_failed:
            hook("PostToolUseFailure", error=call.result, **tool)
        else:
            hook("PostToolUse", tool_response=call.result, **tool)
    hook("Stop", last_assistant_message=case.answer)
    if case.outcome == "unknown":
        calls = len(site.recording.prompts)
        hook("SessionEnd")
        wait_for(lambda: len(site.recording.prompts) > calls, "the reflection on the ended session")
    else:
        site.grade(site.daemon.cli("why", case.name)["conversation"]["id"], case)


def send_trace(site: RecordedSite, case: Case, events: list[Json]) -> str:
    """Returns the trace's id. Without `events`, its root span stays open, so that no timer ends it before its grade."""
    history = []
    for message in case.messages():
        parts = [{"type": "text", "content": message["content"]}] if message["content"] else []
        if message["role"] == "tool":
            parts = [{"type": "tool_call_response", "id": message["tool_call_id"], "response": message["content"]}]
        for call in message.get("tool_calls", []):
            parts.append({"type": "tool_call", "id": call["id"], **call["function"]})
        history.append({"role": message["role"], "parts": parts})
    texts = {"input.messages": json.dumps(history[:-1]), "output.messages": json.dumps(history[-1:])}
    values = {f"gen_ai.{key}": text for key, text in ({"operation.name": "chat"} | texts).items()}
    ids = {"traceId": secrets.token_hex(16), "spanId": secrets.token_hex(8)}
    if not events:
        ids["parentSpanId"] = secrets.token_hex(8)
    span = {**ids, "name": "chat", "startTimeUnixNano": "1", "attributes": attributes(values), "events": events}
    body = {"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]}
    headers = site.daemon.headers | {"Folklore-Project": PROJECT}
    site.client.post(f"{site.daemon.url}/v1/traces", json=body, headers=headers).raise_for_status()
    return ids["traceId"]


def attributes(values: dict[str, str | None]) -> list[Json]:
    return [{"key": key, "value": {"stringValue": value}} for key, value in values.items() if value]


def through_otlp(site: RecordedSite, case: Case) -> None:
    site.post("end", run=send_trace(site, case, []), **case.grade())


def through_otlp_evaluation(site: RecordedSite, case: Case) -> None:
    """The grade is delivered in the background, so this is only for a case that causes one job at once."""
    grade = {"name": "correctness", "score.label": case.outcome, "explanation": case.correction}
    values = {f"gen_ai.evaluation.{key}": text for key, text in grade.items()} | {"folklore.expected": case.expected}
    event = {"name": "gen_ai.evaluation.result", "timeUnixNano": "2", "attributes": attributes(values)}
    calls = len(site.recording.prompts)
    send_trace(site, case, [event])
    wait_for(lambda: len(site.recording.prompts) > calls, "the call about the evaluation")


def begin_over_http(site: RecordedSite, case: Case, **fields: Any) -> str:
    """Records the steps, and returns the run's handle. The run asks for no lessons."""
    fields = {"tags": [f"project:{PROJECT}"], "system_prompt": case.system} | fields
    run = site.post("begin", name=case.name, task=case.task, bank=BANK, **fields)["run"]
    for number, step in enumerate(case.steps(), 1):
        site.post("step", run=run, n=number, **step)
    return run


def through_http(site: RecordedSite, case: Case) -> None:
    site.post("end", run=begin_over_http(site, case), **case.grade())


def through_python(site: RecordedSite, case: Case) -> None:
    grade = case.grade()
    with site.memory() as memory, memory.run(case.task, name=case.name, system_prompt=case.system) as run:
        for step in case.steps():
            run.step(**step)
        run.end(grade.pop("outcome" if case.score is None else "score"), **grade)


def through_mcp(site: RecordedSite, case: Case) -> None:
    """Its steps have no field for what the agent says before a call."""
    calls = [dataclasses.replace(call, said="") if call.tool else call for call in case.calls]
    ROUTES["MCP"](site, dataclasses.replace(case, calls=calls))


def import_cases(site: RecordedSite, cases: list[Case], *flags: str) -> None:
    grades = site.checkout / f"{cases[0].name}.csv"
    with grades.open("w", newline="", encoding="utf-8") as file:
        table = csv.writer(file)
        table.writerow(["id", "outcome", "correction", "expected"])
        table.writerows([case.name, case.outcome, case.correction, case.expected] for case in cases)
    if any(case.outcome != "unknown" for case in cases):
        flags = ("--outcomes", str(grades), *flags)
    rows = [json.dumps({"id": case.name, "messages": case.messages()}) + "\n" for case in cases]
    site.import_file(f"{cases[0].name}.jsonl", "".join(rows), *flags)


PLAYERS: dict[str, Callable[[Any, Any], object]] = ROUTES | {
    "gateway": through_gateway,
    "hooks": through_hooks,
    "OTLP": through_otlp,
    "OTLP evaluation": through_otlp_evaluation,
    "HTTP": through_http,
    "Python": through_python,
    "MCP": through_mcp,
    "import": lambda site, case: import_cases(site, [case]),
}

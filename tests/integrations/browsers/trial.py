"""One agent in a fleet of its own: it fails each case at site A, and then meets the reworded goals at site B."""

import json
import os
import re
import signal
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path

from folklore_memory import report_outcome
from tests.evaluations.common.chat import Chat
from tests.evaluations.common.gateway import gateway_to
from tests.evaluations.common.models import Models
from tests.evaluations.common.nodes import BANK, Node, SiteError
from tests.evaluations.common.sites import settle

from ..frameworks.server import Json, Reply, Server
from ..frameworks.trial import Checks, eventually
from . import agents, live
from .cases import Case, Goal
from .scripts import AgentLabSolver, BrowserUseSolver, is_judge, lessons_in, prompt_of, write_lessons
from .shop import NOTHING_FOUND, open_shop

# browser-use shows an element's tag where AgentLab shows its role.
ROLE_PATTERNS = {"link": "link|a", "textbox": "textbox|input", "button": "button"}


@dataclass(frozen=True)
class Options:
    program: str
    cases: dict[str, Case]
    models: Models | None
    """Without live models, the scripts answer."""
    is_named: bool
    keeps_daemons: bool
    gateway_flags: list[str]


class Upstream:
    """A model server that keeps its requests, and whose model can be replaced."""

    def __init__(self, log: Path) -> None:
        self.model: Callable[[Json], Reply] = lambda request: Reply()
        self.requests: list[Json] = []
        self.url = Server(self.answer, log).url

    def answer(self, request: Json) -> Reply:
        self.requests.append(request)
        return self.model(request)


@dataclass(frozen=True)
class Site:
    node: Node
    upstream: Upstream
    gateway: str

    def run_ids(self) -> list[str]:
        """The oldest first."""
        runs = self.node.cli("runs", "--all")["runs"]
        return [run["id"] for run in sorted(runs, key=lambda run: run["began"]) if not run["copy_of"]]

    def show_run(self, run: str) -> Json:
        return dict(self.node.memory.request("runs/show", {"id": run}))


@dataclass(frozen=True)
class Attempt:
    goal: Goal
    answer: str
    requests: list[Json]
    run_ids: list[str]


def names_elements(steps: list[Json], case: Case, goal: Goal, is_live: bool) -> bool:
    """A live model chooses its own way, so one of the usual elements is enough."""
    actions = [step["action"] for step in steps]
    are_named = [
        any(re.search(rf"\b({ROLE_PATTERNS[element.role]})\W+{element.label}\b", action) for action in actions)
        for element in case.naive_actions(goal)
    ]
    return any(are_named) if is_live else all(are_named)


def words_of(text: str) -> str:
    """Ignores how a lesson is wrapped and quoted in a prompt."""
    return " ".join(re.findall(r"\w+", text))


class Trial:
    def __init__(self, agent: str, python: Path, work: Path, options: Options, cleanup: ExitStack) -> None:
        self.agent = agent
        self.work = work
        self.options = options
        self.cleanup = cleanup
        self.writer = Upstream(work / "writer.requests.jsonl")
        self.shop = cleanup.enter_context(open_shop())
        self.process = cleanup.enter_context(self.agent_process(python))
        a = self.new_node("a")
        b = self.new_node("b")
        if options.models:
            # A longer timeout is refused without a model, so this repeats the one that `fleet init` saves.
            settings = {
                "PROVIDER": "openai",
                "MODEL": "writer",
                "URL": self.writer.url,
                "TIMEOUT_S": agents.REPLY_TIMEOUT_SECONDS,
            }
            a.command = ["env", *(f"FOLKLORE_INDUCTION_{key}={value}" for key, value in settings.items()), *a.command]
        fleet = a.cli("fleet", "init", "--name", BANK, "--model", "writer", "--model-url", self.writer.url)
        b.cli("fleet", "join", fleet["ticket"])
        self.a = self.open_site(a)
        self.b = self.open_site(b)

    @contextmanager
    def agent_process(self, python: Path) -> Iterator["subprocess.Popen[str]"]:
        """It gets none of the caller's keys and settings."""
        home = self.work / "agent"
        home.mkdir()
        variables = {
            "PATH": os.environ["PATH"],
            "HOME": str(home),
            "OPENAI_API_KEY": "unused",
            "ANTHROPIC_API_KEY": "unused",
        }
        with (
            home.with_suffix(".log").open("w") as log,
            subprocess.Popen(
                [python, agents.__file__, self.agent],
                cwd=home,
                env=variables,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
                start_new_session=True,
            ) as process,
        ):
            try:
                yield process
            finally:
                # After an interruption, its browser is still open.
                os.killpg(process.pid, signal.SIGTERM)

    def new_node(self, name: str) -> Node:
        node = Node(self.options.program, self.work / name)
        self.cleanup.enter_context(node.memory)
        if not self.options.keeps_daemons:
            self.cleanup.callback(node.cli, "down")
        return node

    def open_site(self, node: Node) -> Site:
        upstream = Upstream(node.home.with_suffix(".requests.jsonl"))
        client = self.cleanup.enter_context(gateway_to(node, upstream.url, self.options.gateway_flags, None))
        return Site(node, upstream, str(client.base_url).rstrip("/"))

    def live_model(self, role: str) -> AbstractContextManager[Chat | None]:
        return self.options.models(role) if self.options.models else nullcontext()

    def run(self) -> bool:
        cases = self.options.cases
        with self.live_model(live.WRITER) as writer:
            self.writer.model = partial(live.ask, writer) if writer else write_lessons
            with self.live_model("site-a") as model:
                firsts = {name: self.attempt(self.a, case, case.first, model) for name, case in cases.items()}
            settle(self.a.node, self.b.node)
        with self.live_model("site-b") as model:
            seconds = {name: self.attempt(self.b, case, case.second, model) for name, case in cases.items()}
        verdicts = [self.report(name, firsts[name], seconds[name]) for name in cases]
        return all(verdicts)

    def attempt(self, site: Site, case: Case, goal: Goal, model: Chat | None) -> Attempt:
        """Has the agent pursue the goal, and grades its run."""
        solver = AgentLabSolver if self.agent == "agentlab" else BrowserUseSolver
        site.upstream.model = partial(live.ask, model) if model else solver(case, goal)
        site.upstream.requests = []
        earlier = site.run_ids()
        name = f"{case.page.lower()}-at-{site.node.home.name}"
        headers = {"Folklore-Run": name} if self.options.is_named else {}
        answer = self.ask_agent(agents.Job(goal.text, self.shop, site.gateway, headers))

        def new_runs() -> list[str]:
            return [run for run in site.run_ids() if run not in earlier]

        if eventually(lambda: bool(new_runs())):
            run = name if self.options.is_named else new_runs()[-1]
            has_passed = goal.is_met_by(answer)
            report_outcome(run, has_passed, correction=None if has_passed else case.correction, gateway=site.gateway)
        return Attempt(goal, answer, site.upstream.requests, new_runs())

    def ask_agent(self, job: agents.Job) -> str:
        assert self.process.stdin
        assert self.process.stdout
        print(json.dumps(asdict(job)), file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        if not line:
            raise SiteError(f"the agent crashed: see {self.work / 'agent.log'}")
        return str(json.loads(line))

    def check_recording(self, site: Site, case: Case, attempt: Attempt) -> Checks:
        runs = [site.show_run(run) for run in attempt.run_ids]
        steps = [step for run in runs for step in run["steps"]]
        checks = {
            "one-run": len(runs) == 1,
            "graded": any(run["run"]["outcome"] in ("success", "failure") for run in runs),
            "task-is-goal": {run["run"]["task"].strip() for run in runs} == {attempt.goal.text},
            "steps-name-elements": names_elements(steps, case, attempt.goal, is_live=bool(self.options.models)),
            "judge-is-no-answer": not any('"verdict"' in (run.get("answer") or "") for run in runs),
            "judge-gets-no-lesson": not any(lessons_in(request) for request in attempt.requests if is_judge(request)),
        }
        return {f"{site.node.home.name}:{name}": holds for name, holds in checks.items()}

    def lessons_from(self, attempt: Attempt) -> list[str]:
        ids = [lesson for run in attempt.run_ids for lesson in self.a.show_run(run)["lessons"]]
        return [self.a.node.cli("show", lesson)["lesson"]["content"] for lesson in ids]

    def report(self, name: str, first: Attempt, second: Attempt) -> bool:
        case = self.options.cases[name]
        # Later prompts may have the correction too, as an existing lesson.
        prompt = next((text for text in map(prompt_of, self.writer.requests) if case.correction in text), "")
        lessons = self.lessons_from(first)
        given = words_of(lessons_in(second.requests[0])) if second.requests else ""
        checks = {
            "a:fails": not first.goal.is_met_by(first.answer),
            **self.check_recording(self.a, case, first),
            # The boundary keeps "40 records found" from counting.
            "writer-sees-page": bool(re.search(rf"(\b|\\[nt]){NOTHING_FOUND}", prompt)),
            "learned": bool(lessons),
            "b:told-in-first-request": any(words_of(lesson) in given for lesson in lessons),
            "b:passes": second.goal.is_met_by(second.answer),
            **self.check_recording(self.b, case, second),
        }
        failed = [check for check, holds in checks.items() if not holds]
        print(f"{self.agent}, {name}: {'FAIL ' + ' '.join(failed) if failed else 'PASS'}")
        print(f"  answers: {first.answer!r} at A, {second.answer!r} at B")
        print(f"  runs: {len(first.run_ids)} at A, {len(second.run_ids)} at B")
        for lesson in lessons:
            print(f"  lesson: {lesson}")
        print(f"  writer's prompt: {len(prompt.encode()):,} bytes", flush=True)
        (self.work / f"writer-{name}.txt").write_text(prompt)
        return not failed

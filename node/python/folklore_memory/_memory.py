"""The client."""

import copy
import heapq
import logging
import os
import uuid
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path
from typing import Literal

from ._daemon import Endpoint, LocalDaemon, default_home
from ._errors import ConflictError, NotFoundError, RefusedError
from ._grades import expected_text, grader_text, outcome_name, score_field
from ._prompt import begin, fill
from ._proxy import proxy_for
from ._run import Run, end_run
from ._run_lock import RunLock, RunLocks
from ._selection import select, warn_of_gap
from ._text import MAX_TASK_BYTES, clip
from ._transport import Connections, Transport
from ._types import (
    ClosestLesson,
    Context,
    Found,
    Hit,
    Json,
    Kind,
    Lesson,
    Outcome,
    Reported,
    Rival,
    RunResult,
    Standing,
    Superseded,
    Taught,
    Verdict,
    decode,
)

MAX_HITS = 100
# What fits into a tag after "project:".
MAX_PROJECT_BYTES = 56
# Extra hits that `retrieve` asks for, to replace those that may not be injected.
SPARE_HITS = 16

logger = logging.getLogger("folklore_memory")


class Memory:
    """A client of one Folklore daemon. It connects on first use and is safe to share between threads and forks.

    Args:
        url: A remote daemon. Defaults to $FOLKLORE_URL unless `home` is given.
        token: The token for `url`. Defaults to $FOLKLORE_TOKEN.
        home: A local daemon's directory. Defaults to that of the `folklore` command.
        bank: The bank to use. Naming one also copies open runs to its members, and leaves out followed banks.
        project: Tags what runs teach, and adds the project's corrections to their context.
        environment: Where the runs take place, such as "staging". They get production's lessons too, and what they
            teach stays there, as do their names, grades and threads. Defaults to $FOLKLORE_ENVIRONMENT, or else to
            production.
        autostart: Whether to start the local daemon when none runs, and to restart an outdated one.
        timeout: Seconds for a call, including its retries.
        retries: How often to repeat a call while the daemon is unavailable.
        ca_file: PEM certificates to trust instead of the system's. Defaults to $FOLKLORE_CA_FILE.
    """

    def __init__(
        self,
        url: str | None = None,
        *,
        token: str | None = None,
        home: str | os.PathLike[str] | None = None,
        bank: str | None = None,
        project: str | None = None,
        environment: str | None = None,
        autostart: bool = True,
        timeout: float = 30,
        retries: int = 3,
        ca_file: str | None = None,
    ) -> None:
        if url and home:
            raise ValueError("give either url or home")
        if project and len(project.encode()) > MAX_PROJECT_BYTES:
            raise ValueError(f"a project name has at most {MAX_PROJECT_BYTES} bytes")
        url = url or (None if home else os.environ.get("FOLKLORE_URL"))
        directory = Path(home or default_home()).expanduser().absolute()
        target = _remote(url, token) if url else LocalDaemon(directory, autostart)
        connections = Connections(ca_file or os.environ.get("FOLKLORE_CA_FILE"), proxy_for(url) if url else None)
        self.bank = bank
        self.project = project
        self.environment = (environment or os.environ.get("FOLKLORE_ENVIRONMENT", "")).strip() or None
        self._transport = Transport(target, connections, timeout, retries, self.environment)

    def run(
        self,
        task: str,
        *,
        name: str | None = None,
        resume: bool = True,
        take_over: bool = False,
        recall: bool = True,
        task_key: str | None = None,
        agent_name: str | None = None,
        agent: str = "",
        domain: str = "",
        tags: Sequence[str] = (),
        system_prompt: str = "",
        tools: Sequence[Json] = (),
        idempotency_key: str | None = None,
    ) -> Run:
        """Begin a run, or resume one of the same task and agent that crashed on this machine.

        Args:
            name: Identifies the run, such as by a job id. The environment's open run of this name is resumed,
                at whichever site it began.
            resume: If false, always begin a new run.
            take_over: Also resume the task's open run from another machine or node, even if its agent still works.
            recall: Whether to fill `Run.context`.
            task_key: Groups attempts whose task texts differ.
            agent_name: Whose lessons the run gets and teaches. Without it, a fleet infers the agent from
                `system_prompt` and `tools`.
            agent: The model or program that does the run. Lessons record it, but it does not say who gets them.
            system_prompt: The agent's, so that lessons keep the labels and codes in it. A fleet's site stores
                the sentences that several graded runs have in common, and sends them to the model that writes rules.
            tools: The definitions of the agent's tools as a model API takes them, for the same purpose.
            idempotency_key: Calls with this key and equal arguments begin one run. Defaults to a random one.
        """
        environments = [self.environment] if self.environment else []
        owner = f"{agent}\0{agent_name}" if agent_name else agent
        locks = RunLocks(task_key or task, owner, self.bank, self.project, *environments)
        task = clip(task, MAX_TASK_BYTES)
        opened, lock = self._resume_abandoned(locks) if resume and not name else (None, None)
        if not opened and resume and (name or take_over):
            with suppress(NotFoundError, ConflictError):
                opened = self.request("resume", {"run": name, "task": None if name else task_key or task, "k": 0})
        if not opened:
            # With a name, the daemon can recognise a retry of this request.
            request = begin_request(self, task, name or uuid.uuid4().hex[:16], agent, agent_name, tags)
            request |= {"task_key": task_key, "domain": domain}
            opened = begin(self._transport, request, system_prompt, tools, idempotency_key)
        lock = lock or locks.create(opened["name"])
        run = Run(
            self._transport,
            opened,
            self.project,
            lock,
            environment=self.environment,
            reads_followed=not self.bank,
            system_prompt=system_prompt,
        )
        with ExitStack() as on_error:
            on_error.callback(lock.release)
            run.context = run.recall(task) if recall else Context()
            on_error.pop_all()
        return run

    def grade(
        self,
        run: str,
        outcome: Outcome | bool | float | None,
        correction: object = "",
        *,
        pass_mark: float | None = None,
        expected: object = None,
    ) -> RunResult:
        """Grade a run of this environment at any site, or change its grade. With `pass_mark`, the outcome is a score.

        `run` is its name, its listed id or its trace id. If its site is out of reach, the result is `waiting`.
        `expected` is the right answer, which becomes an example if the bank has those on.
        """
        request = {"run": str(run), "outcome": outcome_name(outcome, pass_mark), **score_field(outcome, pass_mark)}
        request |= {"environment": self.environment}
        return end_run(self._transport, request, grader_text(correction), expected_text(expected))

    def correct(self, run: str, correction: object, *, outcome: Outcome | bool = "failure") -> RunResult:
        """Say what would have been right in an ended run, given by its name or by `RunResult.digest`."""
        text = grader_text(correction)
        if not text:
            raise ValueError("the correction is empty: say what would have been right")
        return self.grade(run, outcome, text)

    def context(self, query: str, *, error: bool = False, exclude: Sequence[str] = ()) -> Context:
        """The block to put into a prompt for a task or, with `error`, for a failed command's output."""
        return self._context(query=clip(query), error=error, exclude=list(exclude))

    def fill(self, text: str, system_prompt: str) -> str:
        """Lessons with their references to a system prompt filled in from the reader's. A `Run` does this itself."""
        return fill(self._transport, text, system_prompt)

    def retrieve(
        self,
        query: str,
        k: int = 1,
        *,
        diverse: bool = False,
        kinds: Sequence[Kind] = (),
        min_score: float | None = None,
    ) -> Found[tuple[Hit, Context]]:
        """Up to `k` lessons that pass the rules of `context`, each in its own block with its rivals."""
        count = min(k + SPARE_HITS, MAX_HITS)
        ranking = {"diverse": 0.3 if diverse else None, "kinds": list(kinds), "min_score": min_score}
        ranked = [
            self._hits("search", task=clip(query), k=count, bank=bank, **ranking) for bank in self._searched_banks()
        ]
        notes = dict.fromkeys(hits.note for hits in ranked if hits.note)
        found: Found[tuple[Hit, Context]] = Found(note="; ".join(notes) or None)
        for hit in heapq.merge(*ranked, key=lambda hit: -hit.score):
            is_given = any(hit.lesson.id in block.lessons for _, block in found)
            if len(found) < k and not is_given and (context := self._context(query="", candidates=[hit.lesson.id])):
                found.append((hit, context))
        return found

    def recall(
        self,
        query: str,
        k: int = 1,
        *,
        kinds: Sequence[Kind] = (),
        domain: str | None = None,
        min_score: float | None = None,
        scope: Literal["local", "network"] | None = None,
    ) -> Found[Hit]:
        """Search `bank`, or all banks. Agents may get the hits, but those are not quoted: use `context` for prompts."""
        return self._hits(
            "recall",
            task=query,
            k=k,
            bank=self.bank,
            kinds=list(kinds),
            domain=domain,
            min_score=min_score,
            scope=scope,
        )

    def teach(
        self,
        title: str,
        content: str,
        *,
        kind: Kind = "strategy",
        task: str = "",
        applies_when: str = "",
        not_when: str = "",
        domain: str = "",
        tags: Sequence[str] = (),
        supersedes: str | Sequence[str] | None = None,
        same_as: str | None = None,
        when: str | Sequence[str] = (),
        project: str | None = None,
        personal: bool = False,
        paths: str | Sequence[str] = (),
        os: str | None = None,
        team: bool = False,
        package: str | None = None,
    ) -> str:
        """Store a lesson, optionally in place of the lessons `supersedes`, and return its id.

        `same_as`, `when`, `project` and the scope are as for `note`, but the lesson has a project only if one is
        given here.
        """
        lesson = {"kind": kind, "title": title, "content": content, "domain": domain, "tags": list(tags)}
        conditions = {"task": task, "applies_when": applies_when, "not_when": not_when}
        target = {"bank": self.bank, "supersedes": _joined(supersedes), "same_as": same_as, "project": project}
        scope = _scope(personal, paths, os, team, package)
        return _only_id(self._teach({**lesson, **conditions, **target}, when, scope))

    def note(
        self,
        content: str,
        *,
        when: str | Sequence[str] = (),
        project: str | None = None,
        decision: bool = False,
        supersedes: str | Sequence[str] | None = None,
        same_as: str | None = None,
        personal: bool = False,
        paths: str | Sequence[str] = (),
        os: str | None = None,
        team: bool = False,
        package: str | None = None,
    ) -> Taught:
        """Record one fact about a project, and return the daemon's reply for its author.

        Args:
            when: Phrases that will appear word for word in the output, command or request that needs it.
            project: A name or git remote. Defaults to the client's.
            decision: It records a decision, which only its phrases or a matching task bring up.
            supersedes: The lesson that it replaces, or up to 8 of them.
            same_as: A lesson that says the same. That one is confirmed, and this text is not kept.
            personal: It is about the user and not the project, so it stays on the daemon's node.
            paths: Glob patterns from the project's root, if it holds only for those files.
            os: `linux`, `macos` or `windows`, if it holds only there.
            team: It holds in every repository that uses its bank.
            package: It holds only where a project uses this package, as in `pypi:httpx >=0.28`.
        """
        project = project or self.project
        if not (project or when or decision):
            raise ValueError("a note needs a project or a phrase; use teach for a general lesson")
        target = {"bank": self.bank, "supersedes": _joined(supersedes), "same_as": same_as, "project": project}
        lesson = {"content": content, "decision": decision or None, **target}
        return self._teach(lesson, when, _scope(personal, paths, os, team, package))

    def answer(
        self,
        episode: str,
        content: str,
        *,
        tags: Sequence[str] = (),
        when: str | Sequence[str] = (),
        personal: bool = False,
        paths: str | Sequence[str] = (),
        os: str | None = None,
        team: bool = False,
        package: str | None = None,
    ) -> str:
        """Store a model's answer to `Run.lesson_request` as a lesson, and return its id."""
        lesson = {"episode": episode, "content": content, "tags": list(tags)}
        return _only_id(self._teach(lesson, when, _scope(personal, paths, os, team, package)))

    def show(self, lesson: str) -> Lesson:
        """The lesson with this id or id prefix."""
        return decode(Lesson, self.request("show", {"id": lesson, "limit": 0})["lesson"])

    def rate(self, lesson: str, verdict: Verdict) -> Standing:
        """Record that a lesson helped or hurt."""
        rating = {"id": lesson, "verdict": verdict, "environment": self.environment}
        return decode(Standing, self.request("rate", rating)["standing"])

    def feedback(
        self, *, helped: Sequence[str] = (), irrelevant: Sequence[str] = (), wrong: Sequence[str] = ()
    ) -> Reported:
        """Report which of one conversation's lessons mattered, by their ids. That changes rank, but not trust."""
        lists = {"helped": helped, "irrelevant": irrelevant, "wrong": wrong}
        body = {verdict: [ids] if isinstance(ids, str) else list(ids) for verdict, ids in lists.items()}
        reply = self.request("feedback", {**body, "environment": self.environment})
        return Reported(skipped=reply["skipped"], to_correct=reply["to_correct"])

    def withdraw(self, lesson: str, reason: str | None = None) -> Standing:
        """Retract a lesson."""
        return decode(Standing, self.request("withdraw", {"id": lesson, "reason": reason})["standing"])

    def endorse(self, lesson: str) -> Standing:
        """Vouch for a lesson. Needs an admin token on a remote daemon."""
        return decode(Standing, self.request("endorse", {"id": lesson, "bank": self.bank})["standing"])

    def dispute(self, lesson: str, reason: str | None = None) -> Standing:
        """Mark a lesson as wrong."""
        disputed = self.request("dispute", {"id": lesson, "reason": reason, "bank": self.bank})
        return decode(Standing, disputed["standing"])

    def request(self, route: str, body: Json | None = None) -> Json:
        """Call any JSON route under `/v1/`: POST with a body, GET without."""
        return self._transport.call(route, body)

    def failing_fast(self, timeout: float, cooldown: float) -> "Memory":
        """A view that waits at most `timeout` seconds, and after an outage fails at once for `cooldown` seconds."""
        view = copy.copy(self)
        view._transport = replace(self._transport, timeout=min(timeout, self._transport.timeout), cooldown=cooldown)
        return view

    def close(self) -> None:
        """Close the connections. The daemon keeps running."""
        self._transport.connections.close()

    def __deepcopy__(self, memo: object) -> "Memory":
        # Frameworks copy their components. The copies share the connections.
        return self

    def __enter__(self) -> "Memory":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _resume_abandoned(self, locks: RunLocks) -> tuple[Json, RunLock] | tuple[None, None]:
        for lock in locks.abandoned():
            # A run that is not found or not accessible may belong to another daemon or token, so its file stays.
            with ExitStack() as on_error, suppress(NotFoundError, RefusedError):
                on_error.callback(lock.release)
                try:
                    opened = self.request("resume", {"run": lock.name, "k": 0})
                except ConflictError:  # The run has ended.
                    lock.remove()
                    continue
                on_error.pop_all()
                return opened, lock
        return None, None

    def _teach(self, lesson: Json, when: str | Sequence[str], scope: Json) -> Taught:
        phrases = [when] if isinstance(when, str) else list(when)
        given = {**lesson, "when": phrases or None, "environment": self.environment, **scope}
        fields = {name: value for name, value in given.items() if value is not None}
        reply = self.request("teach", fields)
        superseded = [reply["superseded"], *reply.get("also_superseded", [])] if reply.get("superseded") else []
        return decode(
            Taught,
            reply,
            id=reply["merged_into"] or reply["id"],
            closest=[decode(ClosestLesson, known) for known in reply.get("closest", [])],
            rivals=[decode(ClosestLesson, rival) for rival in reply.get("rivals", [])],
            folded=[decode(ClosestLesson, known) for known in reply.get("folded", [])],
            superseded=[decode(Superseded, old) for old in superseded],
            redacted=[found["rule"] for found in reply["redacted"]],
        )

    def _context(self, **fields: object) -> Context:
        request = {"bank": self.bank, "project": self.project, "environment": self.environment, **fields}
        return select(self._transport, request, with_followed=not self.bank)

    def _searched_banks(self) -> list[str | None]:
        """The named bank, or else the default one and the public banks that can be searched without asking a peer."""
        if self.bank:
            return [self.bank]
        listed = self.request("banks")
        remote = listed.get("query_only", [])
        banks = [bank for bank in listed["banks"] if bank["default"] or (bank["public"] and bank["id"] not in remote)]
        return [bank["id"] for bank in banks] or [None]

    def _hits(self, route: str, **fields: object) -> Found[Hit]:
        answer = self.request(route, fields)
        if answer.get("unanswered"):
            warn_of_gap(answer.get("note"))
        hits = [
            decode(
                Hit,
                hit,
                lesson=decode(Lesson, hit["lesson"]),
                standing=decode(Standing, hit["standing"]),
                rivals=[decode(Rival, rival) for rival in hit.get("rivals", [])],
            )
            for hit in answer["hits"]
        ]
        return Found(hits, answer.get("note"))


def begin_request(
    memory: Memory, task: str, name: str, agent: str, agent_name: str | None, tags: Sequence[str] = ()
) -> Json:
    tags = [*tags, f"project:{memory.project.lower()}"] if memory.project else list(tags)
    request: Json = {"name": name, "bank": memory.bank, "task": task, "agent": agent, "tags": tags}
    if agent_name:
        request["agent_name"] = agent_name
    if memory.environment:
        request["environment"] = memory.environment
    return request


def _scope(personal: bool, paths: str | Sequence[str], os: str | None, team: bool, package: str | None) -> Json:
    patterns = [paths] if isinstance(paths, str) else list(paths)
    return {"personal": personal or None, "paths": patterns or None, "os": os, "team": team or None, "package": package}


def _joined(ids: str | Sequence[str] | None) -> str | None:
    """Every release takes `supersedes` as a string."""
    if ids is None or isinstance(ids, str):
        return ids
    return ",".join(ids) or None


def _only_id(taught: Taught) -> str:
    """A caller that gets only the id learns from the log about what was lost, lessons that stay, and rivals."""
    if taught.dropped_characters:
        logger.warning("Lesson %s cannot hold the invisible characters %s", taught.id, taught.dropped_characters)
    if phrases := taught.ignored_phrases + taught.unstored_phrases:
        logger.warning("Lesson %s does not have the phrases %s", taught.id, phrases)
    for old in taught.superseded:
        if old.reason:
            logger.warning("Lesson %s is not replaced: %s", old.id, old.reason)
    if taught.rivals:
        logger.warning("Lesson %s is in conflict with %s", taught.id, [rival.id for rival in taught.rivals])
    return taught.id


def _remote(url: str, token: str | None) -> Endpoint:
    token = (token or os.environ.get("FOLKLORE_TOKEN", "")).strip()
    if not url.startswith(("http://", "https://")):
        raise ValueError("the daemon's URL must start with http:// or https://")
    if not (token and token.isascii() and token.isprintable()):
        raise ValueError("a URL needs a token from `folklore token create`: pass token= or set FOLKLORE_TOKEN")
    return Endpoint(url.rstrip("/"), token)

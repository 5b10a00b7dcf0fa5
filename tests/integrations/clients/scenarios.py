"""Each scenario yields the name and result of its checks."""

import json
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .model import Answer, Json, Turn, history
from .recorder import Recorder
from .users import ClaudeCode, Codex, Copilot, Gemini, User

Checks = Iterator[tuple[str, bool]]

ADVICE = "add `-lm`"
ANSWER = "The report says 42."
LESSON = "The ledger is sealed unless you name the region: run `sh report.sh --region nord`."
INVITATION = "Folklore invites"
NOTE = "A fresh clone lacks the tariff tables: generate them with `make tariffs` before the tests."
NOTE_PHRASES = ["tariff table is missing", "TARIFFS_ABSENT"]
DECISION = "Amounts are rounded half to even, because accounting asked for it."
STOP_REASON = "From now on, always run the linter before you commit."
PORTS = (4101, 4102)
PATIENCE_SECONDS = 120


def lessons(user: User, bank: str = "hooks-local") -> str:
    return user.run("folklore", "export", "--bank", bank).stdout


def first_has(requests: list[str], text: str) -> bool:
    return bool(requests) and text in requests[0]


def subagent_requests(user: User, before: list[Turn], turns: list[Turn], cwd: Path | None = None) -> list[str]:
    requests = user.model.script("Lend a hand", *turns, user.subagent_end())
    user.converse("Hand this over", *before, *user.delegate("Lend a hand"), "Handed over.", "Noted.", cwd=cwd)
    return requests


def briefings(user: User, text: str) -> Checks:
    """The lesson must be in a conversation's first request, in a subagent's, and in a compacted context."""
    first = user.converse("Say hello", "Hello from the first turn.")
    yield "first-prompt", first_has(first.requests, text)
    requests = user.converse("Go on at length", *user.compact(), "Done.", resume=True).requests
    was_compacted = first_has(requests, "the first turn") and "the first turn" not in requests[-1]
    yield "compaction", was_compacted and text in requests[-1]
    yield "subagent", first_has(subagent_requests(user, [], []), text)


def hooks(user: User, recordings: Path | None) -> Checks:
    """What the rules learn through the client's hooks, and where it reaches the model."""
    yield "install", "recall, teach, feedback" in user.install()
    user.folklore("up", "--detach")
    recorder = Recorder(user)
    fail, fix = user.shell("cc area.c"), user.shell("cc area.c -lm")
    first = user.converse("Compile area.c", fail, fix, "Compiled.")
    yield "learned", first.output == "Compiled." and ADVICE in lessons(user)
    yield from briefings(user, ADVICE)

    # Another project has no briefing, so only the error can bring the lesson.
    other = user.make_project("other")
    helper = subagent_requests(user, [fail], [fail], cwd=other)
    yield "after-error", [ADVICE in request for request in user.model.requests["Hand this over"][:2]] == [False, True]
    yield "subagent-error", len(helper) == 2 and ADVICE in helper[1]

    # This error has no telling word, so only its exit code shows that the command failed.
    user.converse("Back up the assets", user.shell("cp assets backup"), user.shell("cp -r assets backup"), "Done.")
    yield "exit-code", "add `-r`" in lessons(user)

    if user.hooks_file:
        block = json.dumps({"decision": "block", "reason": STOP_REASON})
        user.write(user.root / "stop.sh", f"mkdir \"$HOME/blocked\" 2> /dev/null && echo '{block}'; exit 0\n")
        user.add_stop_hook(f"sh {user.root}/stop.sh")
        blocked = user.converse("Tidy up", user.shell("ls"), "Tidied.", "Linted.")
        yield "stop-reason", STOP_REASON in blocked.requests[-1] and "linter" not in lessons(user)
    recording = recorder.finish(ADVICE)
    if recordings:
        (recordings / f"{user.name}.jsonl").write_text(recording)

    if turns := user.background("sleep 1; cc area.c"):
        waited = user.converse("Build in the background", *turns, "Done.", cwd=user.make_project("third"))
        yield "background", ADVICE not in waited.requests[0] and ADVICE in waited.requests[-1]
    yield "doctor", user.run("folklore", "doctor").returncode == 0


def get_past_error(user: User) -> Checks:
    """No rule teaches this fix. The model answers only if it is asked."""

    def answer(request: Json) -> Answer:
        asked = re.search(r"episode=(\w+)", json.dumps(history(request)[-3:]))
        return user.mcp("teach", {"episode": asked[1], "content": LESSON}) if asked else "Nobody asked."

    fail, fix = user.shell("sh report.sh"), user.shell("sh report.sh --region nord")
    conversation = user.converse("Run the report", fail, fix, answer, ANSWER)
    yield "asked", len(conversation.requests) == 4
    yield "answer-intact", conversation.output == ANSWER


def take_note(user: User) -> Checks:
    """The model teaches only if it is invited. A permission prompt would count as a refusal."""

    def answer(request: Json) -> Answer:
        is_invited = INVITATION in json.dumps(history(request))
        return user.mcp("teach", {"content": NOTE, "when": NOTE_PHRASES}) if is_invited else "Nobody invited me."

    conversation = user.converse("Look around", answer, ANSWER)
    yield "invited", first_has(conversation.requests, INVITATION)
    stored = next((line for line in lessons(user).splitlines() if NOTE in line), "")
    yield "noted", conversation.output == ANSWER and all(text in stored for text in [*NOTE_PHRASES, "acme/app"])


def notes(user: User) -> Checks:
    """The invitation reaches the model, and the phrases that it teaches bring its lessons to later conversations."""
    user.install()
    user.folklore("up", "--detach")
    yield from take_note(user)
    yield "briefed", first_has(user.converse("Say hello", "Hello from the first turn.").requests, NOTE)
    requests = user.converse("Go on at length", *user.compact(), "Done.", resume=True).requests
    was_compacted = first_has(requests, "the first turn") and "the first turn" not in requests[-1]
    yield "invited-after-compaction", was_compacted and INVITATION in requests[-1]

    # A decision is never in the briefing, so only its phrase can bring it.
    decide = user.mcp("teach", {"content": DECISION, "when": ["quarterly ledger"], "decision": True})
    user.converse("Keep this in mind", decide, "Kept.")
    # A phrase does not count in a file that is only viewed.
    user.write(user.project / "plan.sh", "echo Next comes the quarterly ledger.\n")
    for place, command in (("output", "sh plan.sh"), ("command", "true quarterly ledger")):
        requests = user.converse(f"Watch the {place}", user.shell(command), "Done.").requests
        yield f"phrase-in-{place}", [DECISION in request for request in requests] == [False, True]
    first = user.converse("Wait a moment", "Waiting.").requests
    second = user.converse("Start the quarterly ledger", "Started.", resume=True).requests
    yield "phrase-in-second-prompt", not first_has(first, DECISION) and first_has(second, DECISION)


def tools(user: User) -> Checks:
    """The approved MCP tools run without a prompt, and `uninstall` takes everything back."""
    settings = {path: path.read_text() for path in user.home.rglob("*") if path.is_file()}
    user.folklore("install", user.client, "--no-import")
    user.folklore("uninstall", user.client)
    yield "uninstall", all(path.read_text() == text for path, text in settings.items())

    user.install()
    user.folklore("up", "--detach")
    yield from get_past_error(user)
    yield "answered", LESSON in lessons(user)
    calls = user.mcp("recall", {"query": "ledger is sealed"}), user.mcp("begin_run", {"task": "Count the zebras"})
    requests = user.converse("Look it up", *calls, "Done.").requests
    yield "recall", requests[1].count(LESSON) > requests[0].count(LESSON)
    # Codex asks about no tool that is annotated as closed and not destructive.
    if not isinstance(user, Codex):
        yield "others-not-approved", "zebras" not in user.folklore("runs", "--json")


def project(user: User) -> Checks:
    """The same, with the settings of one project."""
    if isinstance(user, Codex):
        with (user.home / ".codex/config.toml").open("a") as config:
            config.write(f'[projects."{user.project}"]\ntrust_level = "trusted"\n')
    if isinstance(user, Copilot):
        user.write(user.home / ".copilot/config.json", {"trustedFolders": [str(user.project)]})
    if isinstance(user, ClaudeCode):
        user.write(user.home / ".claude.json", {"projects": {str(user.project): {"hasTrustDialogAccepted": True}}})
    user.install("--project")
    user.folklore("up", "--detach")
    yield from get_past_error(user)
    yield "answered", LESSON in lessons(user)
    yield from take_note(user)


def transcripts(user: User) -> Checks:
    """`install --import` learns from a conversation that had no hooks."""
    if isinstance(user, ClaudeCode | Codex | Gemini):
        user.converse("Compile area.c", user.shell("cc area.c"), user.shell("cc area.c -lm"), "Compiled.")
        user.folklore("install", user.name, "--import")
        yield "imported", ADVICE in lessons(user)
    if isinstance(user, Codex):
        yield "untrusted-hooks-reported", "/hooks" in user.run("folklore", "doctor").stdout


def plugin(user: User) -> Checks:
    """The plugin in `deploy/plugins`, installed by the client itself."""
    if not (commands := user.plugin_commands()):
        return
    user.is_plugin = True
    yield "installed", all(user.run(user.program, *words).returncode == 0 for words in commands)
    if isinstance(user, Gemini):
        # An extension cannot approve its own tools.
        rule = '[[rule]]\nmcpName = "folklore"\ntoolName = "teach"\ndecision = "allow"\npriority = 0\n'
        user.write(user.home / ".gemini/policies/mine.toml", rule)
    user.folklore("up", "--detach")
    yield from get_past_error(user)
    yield "answered", LESSON in lessons(user)
    yield from take_note(user)
    yield "client-named", set(re.findall(r"hook:([\w-]+):", user.folklore("runs", "--all"))) == {user.name}


def gateway(user: User) -> Checks:
    """Codex without hooks, behind the gateway, which sees only its scripts."""
    if not isinstance(user, Codex):
        return
    user.folklore("up", "--detach")
    words = ["folklore", "gateway", "--upstream", user.model.url, "--listen=127.0.0.1:0", "--wait-ms=30000"]
    with subprocess.Popen(words, env=user.env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as proxy:
        try:
            assert proxy.stdout
            config = user.home / ".codex/config.toml"
            user.write(config, config.read_text().replace(user.model.url, proxy.stdout.readline().strip()))
            both = "text(await Promise.all([tools.exec_command({cmd: 'ls'}), tools.exec_command({cmd: 'cc area.c'})]))"
            first = user.converse("Compile area.c", ("exec", both), user.shell("cc area.c -lm"), "Compiled.")
            yield "learned", first.output == "Compiled." and eventually(lambda: ADVICE in lessons(user))
            yield "first-prompt", first_has(user.converse("Say hello", "Hello.").requests, ADVICE)
        finally:
            proxy.terminate()


def eventually(condition: Callable[[], bool]) -> bool:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


def set_link(up: bool) -> None:
    """Every connection between the daemons has one end at a listening port. The namespace is this run's own."""
    for port in PORTS:
        for rule in (f"ipproto {protocol} {end} {port}" for protocol in ("tcp", "udp") for end in ("sport", "dport")):
            subprocess.run(f"ip rule {'del' if up else 'add'} pref 1 {rule} blackhole".split(), check=True)


def two_sites(a: User, b: User) -> Checks:
    """A lesson is written at site A while the link is cut, and reaches another client at site B."""
    # Rules that cut the link must come before the rule for local addresses.
    subprocess.run(["sh", "-ec", "ip rule add pref 2 lookup local; ip rule del pref 0"], check=True)
    a.folklore("up", "--detach", "--listen", f"127.0.0.1:{PORTS[0]}")
    a.folklore("bank", "create", "team")
    b.folklore("init", "--join", a.folklore("bank", "invite", "team").strip())
    b.folklore("up", "--detach", "--listen", f"127.0.0.1:{PORTS[1]}")
    yield "joined", eventually(lambda: b.run("folklore", "sync", "--wait", "--timeout", "5").returncode == 0)
    for user in (a, b):
        user.install("--bank", "team")

    set_link(up=False)
    yield from get_past_error(a)
    yield "answered", LESSON in lessons(a, "team")
    b.run("folklore", "sync", "--wait", "--timeout", "3")
    yield "link-was-cut", LESSON not in lessons(b, "team")
    set_link(up=True)
    yield "link-healed", eventually(lambda: LESSON in lessons(b, "team"))
    yield from briefings(b, "--region nord")

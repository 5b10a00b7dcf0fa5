"""A script runs in a process of its own, within limits, and that process never outlives it."""

import os
import shutil
import signal
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pytest

from daemons import PROGRAM, Daemon, wait_for
from gateway_agents import HTTP
from gateways import Upstream, gateway, log_of
from script_route import ScriptRoute

LOOK = 'const [seen] = yield [["look", {}]];'
ONE_CALL = f"{LOOK} return seen;"
TOO_LONG = "it computed for more than 2 s without a call"
MALFORMED = "yield a list of calls"

on_linux = pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")


@pytest.fixture
def route(daemon: Daemon) -> ScriptRoute:
    return ScriptRoute.of_daemon(daemon)


def state_of(pid: int) -> list[str]:
    """A process's state and its parent's id. Empty if there is no such process."""
    with suppress(FileNotFoundError, ProcessLookupError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[:2]
    return []


def has_ended(pid: int) -> bool:
    return state_of(pid)[:1] in ([], ["Z"])


def children_of(daemon: Daemon) -> set[int]:
    """Includes those that the daemon has not reaped."""
    pids = [int(path.name) for path in Path("/proc").glob("[0-9]*")]
    return {pid for pid in pids if state_of(pid)[1:] == [str(daemon.pid)]}


def spare_of(daemon: Daemon) -> int:
    """The process in which the next script will run."""
    ScriptRoute.of_daemon(daemon).run("return 1")
    [spare] = children_of(daemon)
    return spare


def test_a_script_carries_results_into_later_rounds(route: ScriptRoute) -> None:
    code = """
        const [list] = yield [["search", {}]];
        const none = yield [];
        const pages = yield JSON.parse(list).map(id => ["fetch", {id}]);
        return {none, pages};
    """
    results = {"search": "[1, 2]", "fetch1": "Grüße 🛟", "fetch2": "Error: gone"}
    text = route.run(code, lambda tool, arguments: results[f"{tool}{arguments.get('id', '')}"], ["search", "fetch"])
    account, *failures, returned = text.split("\n")
    assert account.endswith(" called: search 1, fetch 2 (1 failed)]")
    assert failures == ["These calls failed:", '- fetch {"id":2} (failed): Error: gone', "The script returned:"]
    assert returned == '{"none":[],"pages":["Grüße 🛟","Error: gone"]}'


def test_a_script_gets_a_long_result_whole(route: ScriptRoute) -> None:
    assert route.run(f"{LOOK} return seen.length", lambda *_: "x" * 3_000_000).endswith("]\n3000000")


FAILURES = {
    "loop": ("for (;;) {}", TOO_LONG),
    "caught loop": ("for (;;) { try { for (;;) {} } catch {} finally {} }", TOO_LONG),
    "regular expression": ('/^(a+)+$/.test("a".repeat(60) + "b")', TOO_LONG),
    "empty rounds": ("for (;;) yield [];", TOO_LONG),
    "loop in the result": ("return {toJSON() { for (;;) {} }}", TOO_LONG),
    "one allocation": ("new Uint8Array(1e9).fill(1)", "out of memory"),
    "many allocations": ("const all = []; for (;;) all.push(new Uint8Array(1e6));", "out of memory"),
    "long string": ('"x".repeat(2 ** 29)', "out of memory"),
    "recursion": ("const dive = () => dive() + 1; dive()", "Maximum call stack size exceeded"),
    "nested JSON": ('JSON.parse("[".repeat(1e6))', "Maximum call stack size exceeded"),
    "yields nothing": ("yield", MALFORMED),
    "yields one pair": ('yield ["look", {}]', MALFORMED),
    "no arguments": ('yield [["look"]]', MALFORMED),
    "text as arguments": ('yield [["look", "{}"]]', MALFORMED),
    "deep arguments": ('let a = {}; for (let n = 0; n < 150; n++) a = {a}; yield [["look", a]]', "recursion limit"),
    "cycle": ('const a = {}; a.a = a; yield [["look", a]]', "circular"),
    "generator": ("yield (function* () {})()", "call a routine with yield*"),
    "many calls": ('yield Array(200).fill(["look", {}])', "more than 200 calls"),
    "long call": ('yield [["look", {a: "x".repeat(3e5)}]]', "the limit is 262144"),
    "long result": ('return "x".repeat(3e5)', "the limit is 262144"),
    "throws": ('throw new Error("no such row")', "Error: no such row"),
    "throws no text": ("throw Object.create(null)", "it threw a value that is no text"),
    "clock": ("Date.now()", "no clock"),
    "current date": ("new (new Date(0).constructor)()", "no clock"),
    "current date as text": ("Date(0)", "no clock"),
    "locale": ('"a9".localeCompare("a10", "en", {numeric: true})', "no Intl"),
    "local date": ('new Date(0).toLocaleDateString("en-CA")', "no Intl"),
    "routines in a callback": ("return [1].map(function* () {})", "call a routine with yield*"),
    "timer": ("performance.now()", "performance is not defined"),
    "randomness": ("Math.random()", "no randomness"),
    "files": ('std.open("notes.txt", "r")', "std is not defined"),
    "modules": ('require("fs")', "require is not defined"),
    "import": ('return import("os")', "cannot await or import"),
    "promise": ("return (async () => 1)()", "cannot await or import"),
    "network": ("fetch()", "fetch is not defined"),
}


def test_a_faulty_script_ends_with_its_reason_and_its_calls_while_another_goes_on(route: ScriptRoute) -> None:
    bystander = route.start(f"const kept = 'kept'; {LOOK} return kept + seen;")
    texts = {
        name: route.run(f"{LOOK} {code}", lambda *_: "the last result", ["look", "script"])
        for name, (code, _) in FAILURES.items()
    }
    assert {name: text for name, text in texts.items() if FAILURES[name][1] not in text} == {}
    for text in texts.values():
        assert " called: look 1]\nThe script stopped: " in text
        assert text.endswith("\n- look {}\nThe results of the last round:\nthe last result")
    assert route.answer(bystander, " on").json()["text"].endswith("]\nkept on")


@pytest.mark.parametrize("code", ["return (", "await look()", 'import os from "os"'])
def test_code_that_is_not_the_body_of_a_generator_makes_no_call(route: ScriptRoute, code: str) -> None:
    assert " called: nothing]\nThe script stopped: " in route.run(code)


SLIPS = {
    "fence": (f"```javascript\n{ONE_CALL}\n```", "]\nTern"),
    "await": ('const [seen] = await [["look", {}]];', "(line 1). A script cannot await: call tools with"),
    "await of a function": ("const name = 1;\nawait look();", "(line 2). A script cannot await: call tools with"),
    "yield in a callback": ('[1].forEach(() => { yield [["look", {}]]; });', "not in a callback"),
    "wrapped function": (f"function* main() {{ {ONE_CALL} }}", "The script returned nothing. Its code is already"),
    "last expression": (f"{LOOK} seen;", "end with `return VALUE`"),
    "set and map": ("return [new Set([1]), new Map([[2, 3]]).keys(), new Map([[2, 3]])];", '[[1],[2],{"2":3}]'),
    "not a number": ("return {mean: 0 / 0};", '{"mean":"NaN"}'),
    "no function": (f"{LOOK}\nconst n = 1; seen.forEach(it => it);", "(line 2, near `seen.forEach(it => it)`)"),
    "syntax": (f"{LOOK}\nconst n = 1;\nseen.slice(0, 2;\nreturn n;", "(line 3)"),
    "unclosed block": ("const n = 1;\nif (n) {", "(line 2)"),
    "no JSON": (f"{LOOK}\n\nJSON.parse(seen);", "(line 3)"),
}


def test_a_common_slip_works_or_is_explained(route: ScriptRoute) -> None:
    texts = {name: route.run(code, lambda *_: "Tern") for name, (code, _) in SLIPS.items()}
    assert {name: text for name, text in texts.items() if SLIPS[name][1] not in text} == {}


HELPERS = {
    'new Date(Date.parse("2026-03-01T23:30:00-05:00") + 30 * 864e5).toISOString()': "2026-04-01T04:30:00.000Z",
    'new Date("2026-07-01T10:00").toISOString()': "2026-07-01T10:00:00.000Z",
    "new Date(2026, 0, 31) instanceof Date": "true",
    '[btoa("Tern é"), atob("VGVybg")]': '["VGVybiDp","Tern"]',
    'new TextEncoder().encode("Grüße").toBase64()': "R3LDvMOfZQ==",
    'new TextDecoder().decode(Uint8Array.fromBase64("R3LDvMOfZQ=="))': "Grüße",
    'String(new URLSearchParams({q: "a b&c", page: 2}))': "q=a+b%26c&page=2",
    'new URL("../jobs?page=3#top", "https://yard.example/a/b/c").searchParams.get("page")': "3",
    '{const u = new URL("http://y.example?a=1&b=2&a=3"); u.searchParams.set("a", "ü"); return u.href}': (
        "http://y.example/?a=%C3%BC&b=2"
    ),
    '[URL.canParse("yard"), new URL("https://yard.example:8443/a").origin]': '[false,"https://yard.example:8443"]',
    "structuredClone({at: new Date(0), ids: new Set([1])})": '{"at":"1970-01-01T00:00:00.000Z","ids":[1]}',
}


def test_a_script_has_the_standard_helpers_that_need_no_clock(route: ScriptRoute) -> None:
    assert {code: route.run(f"return (() => {code})()").partition("\n")[2] for code in HELPERS} == HELPERS


def test_the_model_reads_which_calls_have_failed_whatever_the_script_returns(route: ScriptRoute) -> None:
    results = ["saved", '{"error": {"code": 429, "message": "Too many requests"}}', '{"error": null}', "ValueError: no"]
    results.append(results[-1])
    reply = route.start('yield [0, 1, 2, 3, 4].map(n => ["save", {n}]); return "All are saved.";', ["save"])
    text = route.answer(reply, results=[{"text": text} for text in results]).json()["text"]
    assert text.splitlines()[1:] == [
        "These calls failed:",
        f'- save {{"n":1}} (failed): {results[1]}',
        '- save {"n":3} (failed): ValueError: no',
        '- save {"n":4} (failed): the same error',
        "The script returned:",
        "All are saved.",
    ]


def test_a_call_that_is_left_to_the_model_has_all_its_arguments(route: ScriptRoute) -> None:
    reply = route.start('yield [["look", {ids: Array.from({length: 900}, (_, n) => n)}]]')
    text = route.answer(reply, stop="look needs approval").json()["text"]
    assert text.endswith(f'\n- look {{"ids":[{",".join(map(str, range(900)))}]}}')


def test_the_limits_count_over_all_rounds(route: ScriptRoute) -> None:
    assert "look 200]\nThe script stopped: it would make more" in route.run(f"for (;;) {{ {LOOK} }}")
    long_calls = 'for (;;) yield [["look", {a: "x".repeat(2.5e5)}]];'
    assert "look 16]\nThe script stopped: its calls would have more" in route.run(long_calls, lambda *_: "")


def test_a_script_cannot_change_what_the_next_one_sees(route: ScriptRoute) -> None:
    route.run("globalThis.left = 1; Object.prototype.mark = 1; JSON.parse = null;")
    assert route.run("return [typeof left, typeof {}.mark, typeof JSON.parse].join()").endswith(
        "undefined,undefined,function"
    )


def test_a_stop_lists_the_calls_that_were_made_and_those_that_were_not(route: ScriptRoute) -> None:
    reply = route.start('yield [["look", {n: 1}], ["look", {n: 2}]]; return "done";')
    text = route.answer(reply, "first", stop="look needs approval").json()["text"]
    assert "look 1]\nThe script stopped: look needs approval\n" in text
    assert '- look {"n":1}\nThese were next, and were not made:\n- look {"n":2}\n' in text


@pytest.mark.parametrize(("texts", "round"), [(["a"], 2), ([], 1), (["a", "b"], 1)])
def test_the_wrong_results_end_a_script(route: ScriptRoute, texts: list[str], round: int) -> None:
    reply = route.start(ONE_CALL)
    refusal = route.answer(reply, *texts, round=round)
    assert refusal.status_code == 400
    assert "needed 1 results of round 1" in refusal.text
    assert route.answer(reply, "a").status_code == 404


def test_only_a_token_that_may_write_to_its_bank_can_continue_a_script(daemon: Daemon) -> None:
    def route_of(name: str, *flags: str) -> ScriptRoute:
        return ScriptRoute.of_daemon(daemon, daemon.cli("token", "create", name, *flags)["token"])

    daemon.cli("bank", "create", "team")
    daemon.cli("bank", "create", "other")
    own, stranger = route_of("own", "--bank=team"), route_of("stranger", "--bank=other")
    reply = own.start(ONE_CALL)
    assert stranger.answer(reply, "forged").status_code == 404
    assert stranger.answer(reply, "forged", bank="team").status_code == 404
    assert route_of("reader", "--bank=team", "--scope=read").answer(reply, "forged").status_code == 403
    assert own.answer(reply, "true").json()["text"].endswith("]\ntrue")


@on_linux
def test_a_killed_daemon_leaves_no_process_and_no_state(daemon: Daemon, route: ScriptRoute) -> None:
    waiting = route.start(ONE_CALL)
    before = children_of(daemon)
    with ThreadPoolExecutor() as pool:
        pool.submit(route.run, "for (;;) {}")
        wait_for(lambda: children_of(daemon) > before, "the second script")
        processes = children_of(daemon)
        daemon.kill()
    assert len(processes) == 3
    # No process that is still computing may hold the home's lock.
    daemon.start()
    wait_for(lambda: all(map(has_ended, processes)), "the end of the scripts' processes")
    lost = ScriptRoute.of_daemon(daemon).answer(waiting, "late")
    assert lost.status_code == 404
    assert "the daemon has restarted" in lost.text


@on_linux
def test_a_scripts_process_has_only_its_pipes_and_its_time_zone(daemon: Daemon, route: ScriptRoute) -> None:
    process = spare_of(daemon)
    route.start(ONE_CALL)
    files = {path.name: str(path.readlink()).partition(":")[0] for path in Path(f"/proc/{process}/fd").iterdir()}
    assert files == {"0": "pipe", "1": "pipe", "2": "/dev/null"}
    assert Path(f"/proc/{process}/environ").read_bytes() == b"TZ=UTC0\0"


@on_linux
def test_a_killed_spare_process_is_replaced(daemon: Daemon, route: ScriptRoute) -> None:
    spare = spare_of(daemon)
    os.kill(spare, signal.SIGKILL)
    wait_for(lambda: has_ended(spare) and len(list(Path(f"/proc/{spare}/task").iterdir())) == 1, "the spare's end")
    assert route.run("return 'alive'").endswith("]\nalive")


@on_linux
@pytest.mark.parametrize("name", ["SIGKILL", "SIGSTOP"])
def test_a_script_whose_process_is_gone_or_stuck_says_what_was_done(
    daemon: Daemon, route: ScriptRoute, name: str
) -> None:
    process = spare_of(daemon)
    reply = route.start(ONE_CALL)
    os.kill(process, signal.Signals[name])
    text = route.answer(reply, "done").json()["text"]
    assert "look 1]\nThe script stopped: its process has ended unexpectedly" in text
    assert process not in children_of(daemon)


@on_linux
def test_scripts_run_after_the_programs_file_is_replaced(new_daemon: Callable[[], Daemon], tmp_path: Path) -> None:
    daemon = new_daemon()
    copy = daemon.program = Path(shutil.copy(PROGRAM, tmp_path / "folklore"))
    daemon.start()
    daemon.program = PROGRAM
    copy.unlink()
    copy.write_text("another release")
    assert ScriptRoute.of_daemon(daemon).run("return 'alive'").endswith("]\nalive")


@on_linux
def test_an_abandoned_script_ends_by_itself(new_daemon: Callable[[], Daemon]) -> None:
    daemon = new_daemon()
    daemon.speedup = 100
    route = ScriptRoute.of_daemon(daemon.start())
    process = spare_of(daemon)
    reply = route.start(ONE_CALL)
    assert process in children_of(daemon)
    wait_for(lambda: process not in children_of(daemon), "the end of the script's process")
    assert route.answer(reply, "late").status_code == 404


def test_a_gateway_passes_a_script_on_without_counting_or_storing_it(daemon: Daemon, upstream: Upstream) -> None:
    private = "the-ledger-of-brandvold"
    with gateway(daemon, upstream.url, FOLKLORE_LOG="trace", RUST_LOG="trace") as url:
        route = ScriptRoute.of_gateway(f"{url}/v1")
        assert route.run(ONE_CALL, lambda *_: private).endswith(f"look 1]\n{private}")
        assert private in route.run(f"{LOOK} throw seen;", lambda *_: private)
        assert route.answer(route.start(ONE_CALL), private, round=7).status_code == 400
        assert route.post(script="unknown", results=private).status_code == 400
        assert route.post(script="unknown", results=[{"text": private}]).status_code == 404
        metrics = HTTP.get(f"{url}/folklore/metrics").text
    assert "folklore_gateway_response_seconds_count 0\n" in metrics
    assert "folklore_gateway_responses_total{" not in metrics
    assert not upstream.received
    daemon.stop()
    assert not daemon.has_on_disk(private.encode())
    assert private not in log_of(daemon).read_text()


def test_a_remote_gateway_needs_a_token_and_says_when_its_daemon_is_down(
    daemon: Daemon, new_daemon: Callable[[], Daemon], upstream: Upstream
) -> None:
    daemon.cli("bank", "create", "team")
    daemon.cli("bank", "create", "other")
    own, stranger = (daemon.cli("token", "create", bank, f"--bank={bank}")["token"] for bank in ("team", "other"))
    beside = new_daemon()
    flags = (f"--url={daemon.url}", "--bank=team", "--behind-proxy")
    with gateway(beside, upstream.url, *flags, FOLKLORE_TOKEN=own) as url:
        for base in (url, f"{url}/token/{stranger}"):
            assert ScriptRoute.of_gateway(base).post(code="").status_code == 401
        route = ScriptRoute.of_gateway(f"{url}/token/{own}")
        assert route.run(ONE_CALL, lambda *_: "seen").endswith("]\nseen")
        reply = route.start(ONE_CALL)
        daemon.stop()
        refusal = route.answer(reply, "the-ledger-of-brandvold")
    assert refusal.status_code == 503
    assert "the daemon cannot run the script" in refusal.json()["message"]
    assert not beside.has_on_disk(b"brandvold")
    assert "brandvold" not in log_of(beside).read_text()

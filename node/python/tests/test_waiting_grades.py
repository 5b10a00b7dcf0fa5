"""A grade waits for a run at a site that is away, and a name with several runs is never resolved silently."""

import asyncio
import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import httpx
import pytest
from mcp import Client, StdioServerParameters

from claims import Fleet, Site
from daemons import PROGRAM, TIMEOUT, Daemon, wait_for
from folklore_memory import Memory, report_outcome
from gateway_agents import CHAT, HTTP, end_with_retries
from gateways import Json, Upstream, chat, gateway, serving

WAITS = "waits to be delivered"
SECRET = "ghp_" + "a1B2c3D4e5F6g7H8i9J0k1L2m3N4o5P6q7R8"
DAY_MS = 24 * 3600 * 1000


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    """Two sites that know each other."""
    fleet = Fleet(new_daemon, upstream)
    fleet.write = lambda _: []
    fleet.add_site()
    fleet.add_site().daemon.cli("sync", "--wait")
    play(fleet.sites[0], "probe")
    wait_for(lambda: end(fleet.sites[1], "probe", outcome="success").json().get("site"), "the sites to meet")
    return fleet


@pytest.fixture
def provider() -> Iterator[str]:
    with serving() as server:
        server.respond = lambda handler, _: handler.reply(json.dumps(chat("id", None, "replace")[0]).encode())
        yield server.url


def play(site: Site, name: str, environment: str = "production") -> None:
    with (
        Memory(home=site.daemon.home, autostart=False, environment=environment) as memory,
        memory.run(f"Decide the claim {name} at {site.node} in {environment}.", name=name) as run,
    ):
        run.step("respond: replace")


def converse(url: str, name: str, task: str) -> None:
    """A conversation that ends without a grade."""
    body = {"model": "m", "messages": [{"role": "user", "content": task}], "tools": [{"name": "bash"}]}
    HTTP.post(url + CHAT, json=body, headers={"Folklore-Run": name}).raise_for_status()
    end_with_retries(url, {"Folklore-Run": name}, {})


def end(site: Site, run: str, token: str = "", **fields: object) -> httpx.Response:
    headers = {"Authorization": f"Bearer {token or site.daemon.token}"}
    return site.client.post(f"{site.daemon.url}/v1/end", json={"run": run, **fields}, headers=headers)


def keep(site: Site, run: str, correction: str, token: str = "", **fields: object) -> None:
    reply = end(site, run, token, outcome="failure", correction=correction, **fields)
    assert reply.json().get("waiting"), reply.text


def runs(site: Site, name: str) -> list[Json]:
    """The oldest first."""
    listed = [run for run in site.post("runs", all=True)["runs"] if name in re.split(r"[:.]", run["name"])]
    return sorted(listed, key=lambda run: run["began"])


def outcomes(site: Site, name: str) -> list[str]:
    return [run["outcome"] for run in runs(site, name)]


def kept(site: Site) -> dict[str, Json]:
    return {grade["run"]: grade for grade in site.post("mistakes")["undelivered"]}


def await_delivery(site: Site, waiting: int = 0) -> None:
    wait_for(lambda: site.get("status")["undelivered_grades"]["waiting"] == waiting, "the waiting grades")


def await_idle_time(site: Site) -> None:
    """Once the site has ended a new conversation for being idle, every earlier run is idle by its measure too."""
    origin = {"agent": "editor", "session": "idle", "project": "gateway", "bank": "fleet"}
    site.post("hook", id="task", origin=origin, kind={"type": "prompt", "text": "Say nothing."})
    wait_for(lambda: outcomes(site, "idle") == ["unknown"], "the end of the idle conversation")


def file_of(site: Site, text: str) -> Path:
    [path] = [path for path in (site.daemon.home / "hooks/grades").iterdir() if text in path.read_text()]
    return path


def backdate(path: Path, field: str, days: int) -> None:
    """Rewrites a record without its checksum, as a person would."""
    record = json.loads(path.read_text())
    known = ("run", "address", "received_ms", "submission", "state", "detail", "noticed_ms")
    path.write_text(json.dumps({key: record[key] for key in known} | {field: record[field] - days * DAY_MS}))


async def end_over_mcp(site: Site, run: str, correction: str) -> str:
    server = StdioServerParameters(command=str(PROGRAM), args=["mcp", "--data", str(site.daemon.home)])
    async with Client(server) as client:
        result = await client.call_tool("end_run", {"run": run, "outcome": "failure", "correction": correction})
    assert not result.is_error, result
    return str(result.content[0].text)


def test_each_route_keeps_a_grade_across_a_crash_and_delivers_it_in_order(
    fleet: Fleet, provider: str, caplog: pytest.LogCaptureFixture
) -> None:
    owner, holder = fleet.sites
    with gateway(holder.daemon, provider, "--bank=fleet") as url:

        def by_library(run: str, text: str) -> str:
            with Memory(home=holder.daemon.home, autostart=False) as memory:
                assert memory.correct(run, text).waiting
            return caplog.messages[-1]

        def by_report(run: str, text: str) -> str:
            assert report_outcome(run, False, text, gateway=url, timeout=TIMEOUT)
            return caplog.messages[-1]

        routes: dict[str, Callable[[str, str], str]] = {
            "command": lambda run, text: holder.daemon.text("end", run, "--outcome=failure", "--correction", text),
            "http": lambda run, text: end(holder, run, outcome=False, correction=text).text,
            "gateway": lambda run, text: str(end_with_retries(url, {"Folklore-Run": run}, {"correction": text})),
            "mcp": lambda run, text: asyncio.run(end_over_mcp(holder, run, text)),
            "library": by_library,
            "report": by_report,
        }
        for name in [*routes, "changed", "twin"]:
            play(owner, name)
        play(owner, "twin", "staging")
        assert end(holder, "typo", outcome="failure").status_code == 404
        owner.daemon.stop()
        for name, send in routes.items():
            assert WAITS in send(name, f"Ask first, says {name}. The key is {SECRET}."), name

    keep(holder, "changed", "The first word.")
    assert end(holder, "changed", outcome="partial", correction="The last word.", replace_corrections=True).is_success
    keep(holder, "twin", "Only for staging.", environment="staging")
    assert end(holder, "twin").status_code == 503, "an end without a grade has nothing to keep"
    assert not holder.daemon.has_on_disk(SECRET.encode())
    assert "9 waiting for another site" in holder.daemon.text("status")
    repeated = file_of(holder, "The first word.")
    content = repeated.read_bytes()

    holder.restart()
    owner.daemon.start()
    await_delivery(holder)
    wait_for(lambda: all(f"says {name}." in "".join(owner.prompts) for name in routes), "the writer's calls")
    assert outcomes(owner, "changed") == ["partial"]
    assert outcomes(owner, "twin") == ["unknown", "failure"]
    assert not kept(holder)
    assert not holder.daemon.has_on_disk(b"Ask first")

    # The same file is there again if the site has died before it could delete that.
    holder.daemon.kill()
    repeated.write_bytes(content)
    holder.daemon.start()
    await_delivery(holder)
    assert outcomes(owner, "changed") == ["partial"]


def test_a_waiting_grade_follows_erasures_and_reaches_no_other_run(fleet: Fleet) -> None:
    owner, holder = fleet.sites
    for name in ["by-name", "by-words", "erased-first", "here-by-name", "here-by-words", "damaged", "spared"]:
        play(owner, name)
    play(owner, "spared", "staging")
    by_id = runs(owner, "by-name")[0]["id"]
    fleet.split([owner], [holder])
    owner.daemon.cli("runs", "drop", "erased-first")
    for name in ["by-name", by_id, "by-words", "erased-first", "here-by-name"]:
        keep(holder, name, "Ottoline was right.")
    keep(holder, "here-by-words", "Ottoline Vantongeren was right.")
    for name in ["spared", "reused", "typo", "damaged"]:
        keep(holder, name, f"About {name}.")
    holder.daemon.cli("runs", "drop", "here-by-name")
    holder.daemon.cli("runs", "drop", "--words", "Ottoline Vantongeren", "--yes")
    assert not {"here-by-name", "here-by-words"} & set(kept(holder))

    holder.daemon.stop()
    damaged = file_of(holder, "About damaged.")
    damaged.write_text(damaged.read_text().replace("About", "Abort"))
    owner.daemon.cli("runs", "drop", "by-name")
    owner.daemon.cli("runs", "drop", "--words", "the claim by-words", "--yes")
    owner.daemon.cli("runs", "drop", runs(owner, "spared")[1]["id"])
    play(owner, "reused")
    holder.daemon.start()
    fleet.split(fleet.sites)
    await_delivery(holder)

    notices = kept(holder)
    assert {name: notice["state"] for name, notice in notices.items()} == {"reused": "expired", "typo": "expired"}
    assert "recorded after the grade came" in notices["reused"]["detail"]
    assert "none has a run of this name" in notices["typo"]["detail"]
    assert [outcomes(owner, name) for name in ("spared", "reused", "damaged")] == [["failure"], *[["unknown"]] * 2]
    assert not any(site.daemon.has_on_disk(b"Ottoline") for site in fleet.sites)
    assert "About typo." in holder.daemon.text("mistakes")
    assert "2 expired or in doubt" in holder.daemon.text("doctor", may_fail=True)


def test_the_outbox_is_bounded_in_size_and_time_and_keeps_a_tokens_limits(fleet: Fleet) -> None:
    owner, holder = fleet.sites
    play(owner, "job")
    holder.daemon.cli("bank", "create", "other")
    owner.daemon.cli("bank", "join", holder.daemon.cli("bank", "invite", "other")["ticket"])
    token = holder.daemon.cli("token", "create", "other", "--bank=other")["token"]
    owner.daemon.cli("sync", "--wait")
    owner.daemon.stop()
    wait_for(lambda: end(holder, "job", token, outcome="failure").json().get("waiting"), "the other bank's member")
    keep(holder, "old", "Too late.")

    holder.daemon.stop()
    backdate(file_of(holder, "Too late."), "received_ms", days=8)
    holder.daemon.start()
    await_delivery(holder, waiting=1)
    assert "not found in 7 days" in kept(holder)["old"]["detail"]
    assert "a waiting grade needs attention" in (holder.daemon.home / "daemon.log").read_text()
    owner.daemon.start()
    await_delivery(holder)
    assert outcomes(owner, "job") == ["unknown"]

    owner.daemon.stop()
    holder.daemon.stop()
    backdate(file_of(holder, "Too late."), "noticed_ms", days=8)
    holder.daemon.size_divisor = 100
    holder.daemon.start()
    wait_for(lambda: "old" not in kept(holder), "the end of the notice")
    # The remaining notice makes room for the last of these.
    for number in range(41):
        keep(holder, f"run-{number}", "One of many.")
    refusal = end(holder, "one-more", outcome="failure")
    assert refusal.status_code == 503
    assert "41 grades already wait" in refusal.text


def test_a_reused_name_means_the_run_that_has_just_finished_or_else_is_refused(fleet: Fleet, provider: str) -> None:
    owner, other = fleet.sites
    with gateway(owner.daemon, provider, "--bank=fleet") as url:
        for name in ["command", "proxy", "member", "waiting", "late"]:
            converse(url, name, "Refund the kettle.")
            converse(url, name, "Send the receipt.")
        replies = {
            "command": owner.daemon.text("end", "command", "--outcome=failure", "--correction=Refund all."),
            "proxy": end_with_retries(url, {"Folklore-Run": "proxy"}, {"outcome": "failure"})["warning"],
            "member": end(other, "member", outcome="failure").text,
        }
        fleet.split([owner], [other])
        keep(other, "waiting", "Refund all.")
        fleet.split(fleet.sites)
        await_delivery(other)
        replies["waiting"] = kept(other)["waiting"]["detail"]
        for name, reply in replies.items():
            assert "of 2 runs" in reply, name
            assert all(run["id"] in reply for run in runs(owner, name)), name
            assert outcomes(owner, name) == ["unknown", "failure"], name
    for site in fleet.sites:
        play(site, "apart")
    assert "of 2 runs" in end(other, "apart", outcome="failure").text
    assert [outcomes(site, "apart") for site in fleet.sites] == [["unknown"], ["failure"]]

    # No run has just finished once the idle time is over.
    owner.daemon.stop()
    other.daemon.restart_with_edit("[hooks]\n", "[hooks]\nidle_seconds = 1\n")
    await_idle_time(other)
    keep(other, "late", "Refund all.")
    owner.daemon.start()
    await_delivery(other)
    assert kept(other)["late"]["state"] == "ambiguous"
    for name in ["late", "apart"]:
        refusal = end(other, name, outcome="failure", correction="Refund all.")
        assert refusal.status_code == 409, refusal.text
        assert len(re.findall(r"\w{32} \(at ", refusal.text)) == 2
    assert outcomes(owner, "late") == ["unknown", "unknown"]
    refund = runs(owner, "late")[0]["id"]
    assert refund in kept(other)["late"]["detail"]
    assert "several runs" not in end(other, refund, outcome="failure", correction="Refund all.").text
    assert outcomes(owner, "late") == ["failure", "unknown"]


def test_why_runs_and_end_call_an_unnamed_run_alike(daemon: Daemon, provider: str) -> None:
    with gateway(daemon, provider) as url:
        body = {"model": "m", "messages": [{"role": "user", "content": "Refund it."}], "tools": [{"name": "bash"}]}
        HTTP.post(url + CHAT, json=body).raise_for_status()
        wait_for(lambda: daemon.cli("runs", "--all")["runs"], "the run")
    name = daemon.text("runs", "--all").split()[0]
    assert daemon.cli("why", name)["run"]["name"] == name
    assert daemon.cli("end", name, "--outcome=success")["name"] == name

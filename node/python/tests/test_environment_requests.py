"""A request stays in its environment: with the names of runs, grades, threads, claims and the model's budget."""

import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import httpx
import pytest

from claims import Fleet, Site
from daemons import TIMEOUT, Daemon, wait_for
from folklore_memory import ConflictError, Memory, NotFoundError, RefusedError
from folklore_memory.langgraph import FolkloreSaver
from gateways import Json, Upstream
from graphs import counter

HEADER = "Folklore-Environment"
Clients = tuple[Memory, Memory]


def client(daemon: Daemon, environment: str | None = None, bank: str | None = None) -> Memory:
    return Memory(home=daemon.home, bank=bank, project="shop", environment=environment, autostart=False)


def post(daemon: Daemon, path: str, environment: str, body: Json) -> httpx.Response:
    headers = daemon.headers | {HEADER: environment, "Accept": "application/json, text/event-stream"}
    return httpx.post(daemon.url + path, json=body, headers=headers, timeout=TIMEOUT, trust_env=False)


@pytest.fixture
def clients(daemon: Daemon) -> Iterator[Clients]:
    with client(daemon) as production, client(daemon, "Staging 测试") as staging:
        yield production, staging


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


@pytest.mark.parametrize("name", ["refund-7", "refund-" + "x" * 57])
def test_each_environment_resumes_and_grades_its_own_run_of_a_name(clients: Clients, name: str) -> None:
    production, staging = clients
    sandbox = staging.run("Refund order 7.", name=name)
    sandbox.step("refund {}", "refunded in the sandbox")
    assert sandbox.name == name
    assert not production.run("Refund order 7.", take_over=True).resumed
    with pytest.raises(NotFoundError, match="among those of production"):
        production.grade(name, "success")

    real = production.run("Refund order 7.", name=name)
    assert not real.resumed
    assert [step.observation for step in staging.run("Refund order 7.", name=name).steps] == ["refunded in the sandbox"]
    real.step("refund {}", "refunded")
    digests = [real.end("success").digest, staging.grade(name, "failure").digest]
    assert digests[0] != digests[1]
    assert [memory.grade(name, "partial").digest for memory in clients] == digests
    with pytest.raises(ConflictError):
        staging.run("Refund order 7.", name=name)

    # An id takes an operator to any environment, and staging to no other.
    assert production.grade(digests[1], "success").outcome == "success"
    with pytest.raises(NotFoundError):
        staging.grade(digests[0], "failure")


def test_a_run_is_taken_over_and_graded_at_another_site_within_its_environment(fleet: Fleet) -> None:
    north, south = fleet.add_site(), fleet.add_site()
    wait_for(lambda: south.post("sync")["complete"], "the first sync")
    client(north.daemon, "staging", "fleet").run("Refund order 7.", name="refund-7").step("refund {}", "sandbox")
    production, staging = client(south.daemon, None, "fleet"), client(south.daemon, "staging", "fleet")
    for wanted in ({"run": "refund-7"}, {"task": "Refund order 7."}):
        with pytest.raises(NotFoundError):
            production.request("resume", wanted)
    assert [step.observation for step in staging.run("Refund order 7.", name="refund-7").steps] == ["sandbox"]

    digests = [
        client(north.daemon, environment).run("Send the invoices.", name="may").end("success").digest
        for environment in (None, "staging")
    ]
    for project in (None, "another"):
        grade = {"run": "may", "outcome": "failure", "project": project}
        assert [memory.request("end", grade)["digest"] for memory in (production, staging)] == digests


def test_staging_changes_only_its_own_lessons(clients: Clients) -> None:
    production, staging = clients
    shared = production.note("Repairs are in yard_jobs.", when="repairs").id
    before = production.request("show", {"id": shared})
    changes: list[Callable[[str], object]] = [
        staging.endorse,
        staging.dispute,
        lambda lesson: staging.request("lessons/edit", {"id": lesson, "content": "The berths have other numbers."}),
        lambda lesson: staging.request("lessons/remove", {"ids": [lesson]}),
        staging.withdraw,
    ]
    for number, change in enumerate(changes):
        with pytest.raises(RefusedError, match="of another environment"):
            change(shared)
        change(staging.note(f"Berth {number} is closed.", when=f"berth {number}").id)
    assert production.request("show", {"id": shared}) == before


def test_threads_of_one_id_are_written_listed_and_deleted_apart(clients: Clients) -> None:
    config = {"configurable": {"thread_id": "ticket-7"}}
    savers = [FolkloreSaver(memory) for memory in clients]
    for saver, goal in zip(savers, (3, 1), strict=True):
        assert counter(saver).invoke({"goal": goal}, config, durability="sync")["done"] == list(range(goal))
    for saver in savers:
        assert [it.config for it in saver.list(None)] == [it.config for it in saver.list(config)] != []
    savers[1].delete_thread("ticket-7")
    assert [saver.get_tuple(config) is not None for saver in savers] == [True, False]


def test_staging_is_refused_every_route_that_is_described_as_productions(daemon: Daemon) -> None:
    paths = httpx.get(f"{daemon.url}/openapi.json", trust_env=False).json()["paths"]
    refused = [
        path for path, it in paths.items() if "other than production" in it.get("post", {}).get("description", "")
    ]
    assert {"/v1/runs/erase", "/v1/forget", "/v1/lessons/restore"} <= set(refused)
    for path in refused:
        assert "refused in staging" in post(daemon, path, "staging", {}).text, path


def test_a_request_names_one_environment(daemon: Daemon) -> None:
    assert post(daemon, "/v1/begin", "Staging", {"task": "Look.", "environment": "staging"}).is_success
    response = post(daemon, "/v1/begin", "staging", {"task": "Look.", "environment": "production"})
    assert "names two environments" in response.text


def test_the_command_line_and_mcp_over_http_name_an_environment(daemon: Daemon) -> None:
    handle = daemon.cli("begin", "Look.", "--name", "job", "--environment", "staging")["run"]
    daemon.cli("step", handle, stdin=json.dumps({"n": 1, "action": "look"}))
    assert "no run is named" in daemon.text("end", "job", "--outcome", "success", may_fail=True)
    assert daemon.cli("end", "job", "--outcome", "success", "--environment", "staging")["name"] == "job"
    assert "takes no --environment" in daemon.text("gateway", "--environment", "staging", may_fail=True)

    begin = {"name": "begin_run", "arguments": {"task": "Look.", "name": "job"}}
    call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": begin}
    for path, header in [("/mcp?environment=ci", ""), ("/mcp", "preview")]:
        assert "Began run" in post(daemon, path, header, call).text
    assert {run["environment"] for run in daemon.cli("runs", "--all")["runs"]} == {"staging", "ci", "preview"}


def test_an_operator_explains_and_erases_the_runs_of_a_name_in_every_environment(
    daemon: Daemon, clients: Clients
) -> None:
    production, staging = clients
    staging.run("Look at the walnut dinghy.", name="job").end("success")
    assert daemon.cli("why", "job")["run"]["summary"]["environment"] == "staging-测试"
    production.run("Look at the walnut dinghy.", name="job").end("success")
    assert daemon.cli("why", "job")["run"]["summary"].get("environment") is None
    daemon.cli("runs", "drop", "job")
    assert not daemon.has_on_disk(b"walnut dinghy")


def test_abandoned_runs_of_staging_leave_production_room(clients: Clients) -> None:
    production, staging = clients
    for number in range(128):
        staging.request("begin", {"task": "Look.", "name": f"load-{number}"})
    with pytest.raises(RefusedError, match="128 open runs outside production"):
        staging.run("Look.")
    assert staging.run("Look.", name="load-0").resumed
    assert not production.run("Look.", name="load-0").resumed


def correct(site: Site, environment: str | None, project: str) -> None:
    with Memory(home=site.daemon.home, project=project, environment=environment, autostart=False) as memory:
        run = memory.run("Decide this warranty claim. Part: kettle.", resume=False)
        run.step("respond: replace")
        run.end("failure", correction="Repair it.")


def test_staging_gets_a_quarter_of_the_models_budget(fleet: Fleet) -> None:
    def environments() -> list[str]:
        return ["".join(re.findall(r'took place in "(\w+)"', prompt)) for prompt in site.prompts]

    fleet.write = lambda _: []
    site = fleet.add_site(calls_an_hour=8)
    for number in range(8):
        correct(site, "staging", f"desk-{number}")
    wait_for(lambda: "kept for production" in json.dumps(site.jobs()), "the end of staging's share")
    correct(site, None, "desk")
    wait_for(lambda: "" in environments(), "production's call")
    assert environments().count("staging") == 2


def test_a_size_limit_erases_the_runs_of_staging_first(daemon: Daemon, clients: Clients) -> None:
    for memory in clients:
        memory.run("Look.").end("success")
    size = daemon.cli("runs", "retention")["kept_bytes"]
    policy = {"set": {"max_bytes": size - 1}}
    assert clients[0].request("runs/retention", policy)["expired"] == 1
    assert clients[0].request("runs/recent", {"finished": True})["runs"][0].get("environment") is None


def test_a_chat_log_names_its_environment(daemon: Daemon, tmp_path: Path) -> None:
    def row(task: str, **fields: object) -> str:
        messages = [{"role": "user", "content": task}, {"role": "assistant", "content": "Seven."}]
        return json.dumps({"messages": messages, **fields}) + "\n"

    log = tmp_path / "log.jsonl"
    log.write_text(row("Count keels.", metadata={"environment": "staging"}) + row("Count masts."))
    daemon.cli("import", str(log))
    for task, environment in [("Count keels.", "staging"), ("Count masts.", None)]:
        [run] = daemon.cli("attempts", task)["tasks"][0]["runs"]
        assert daemon.cli("why", run["run"])["run"]["summary"].get("environment") == environment

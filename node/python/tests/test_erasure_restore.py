"""What was erased stays erased when an earlier backup replaces the home, and nothing else goes."""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest

import routes
from claims import Fleet
from daemons import Daemon, wait_for
from example_sites import BANK, GLAZE, NewDaemon, Site, start
from folklore_memory import Memory
from folklore_memory.langgraph import FolkloreSaver
from gateways import Upstream
from test_erasure import TASK, WORD, holders
from test_routes import new_checkout
from test_state_logs import KEY, OlderClient, entries
from threads import load, save, team


@pytest.fixture
def site(new_daemon: NewDaemon) -> Site:
    site = start(new_daemon)
    site.daemon.cli("bank", "use", BANK)
    return site


def back_up(daemon: Daemon, name: str = "earlier") -> str:
    backup = str(daemon.home.with_name(f"{name}.backup"))
    daemon.cli("backup", backup)
    return backup


def replace_home(daemon: Daemon, backup: str) -> Any:
    """Leaves the daemon stopped, and deletes the previous contents as the command asks."""
    daemon.stop()
    restored = daemon.cli("restore", backup, "--force")
    shutil.rmtree(restored["replaced"])
    return restored


def found(daemon: Daemon, words: str) -> list[str]:
    return [holder["kind"] for holder in daemon.cli("runs", "drop", "--words", words, "--dry-run")["found"]]


def prompt(daemon: Daemon, session: str, text: str) -> None:
    origin = {"agent": "desk", "session": session, "project": "desk"}
    event = {"id": text, "origin": origin, "kind": {"type": "prompt", "text": text}}
    with Memory(home=daemon.home, autostart=False) as memory:
        memory.request("hook", event)


def spool(daemon: Daemon, session: str, text: str) -> None:
    event = {"id": "1", "origin": {"agent": "desk", "session": session, "project": "desk"}}
    event |= {"kind": {"type": "prompt", "text": text}}
    folder = daemon.home / "hooks/spool"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{session}.json").write_text(json.dumps({"event": event, "reply_lost": True}))


def test_words_from_every_route_stay_erased(site: Site, tmp_path: Path) -> None:
    daemon = site.daemon
    desk = routes.Site(daemon, new_checkout(tmp_path), "")
    for number, route in enumerate(routes.ROUTES.values()):
        route(desk, routes.Job(f"job-{number}", f"{TASK} It is kiln {number}.", [], "heron", "success"))
    site.work(GLAZE, "otter")
    backup = back_up(daemon)
    daemon.cli("runs", "drop", "--words", WORD, "--lessons", "--yes")
    assert holders(site) == [], "the log of erasures must not have the words"

    restored = replace_home(daemon, backup)
    assert restored["erasures_kept"]
    assert restored["has_due_erasures"]
    daemon.start()
    assert holders(site) == []
    assert site.answers(GLAZE) == ["otter"]


@pytest.mark.parametrize("state", ["intact", "without its database", "half moved aside"])
def test_runs_and_lessons_that_were_erased_by_name_stay_erased(site: Site, state: str) -> None:
    daemon = site.daemon
    run = site.work(TASK, "heron")
    prompt(daemon, "erased", TASK)
    prompt(daemon, "kept", GLAZE)
    lesson = daemon.cli("teach", f"Ask {WORD} before a refund.")["id"]
    with site.memory() as memory:
        memory.request("begin", {"name": "open", "task": TASK})
        backup = back_up(daemon)
        memory.request("end", {"run": "open@1", "outcome": "unknown"})
    daemon.cli("runs", "drop", run, "open")
    daemon.cli("runs", "drop", "hook:desk:erased")
    daemon.cli("forget", lesson)
    daemon.stop()
    aside = daemon.home / "replaced-interrupted"
    if state == "without its database":
        shutil.rmtree(daemon.home / "store")
    elif state == "half moved aside":
        aside.mkdir()
        for name in ["identity.key", "erasures.jsonl", "hooks", "store"]:
            (daemon.home / name).rename(aside / name)

    assert replace_home(daemon, backup)["erasures_kept"] == (state == "intact")
    shutil.rmtree(aside, ignore_errors=True)
    daemon.start()
    wait_for(lambda: not holders(site), "the compaction of the open run's steps")
    assert found(daemon, GLAZE) == ["conversation"]


def test_the_rules_of_an_erased_run_stay_erased_and_the_rest_is_learned_again(
    new_daemon: NewDaemon, upstream: Upstream
) -> None:
    fleet = Fleet(new_daemon, upstream)
    site = fleet.add_site()
    site.learn("toaster")
    site.learn("kettle", "repair")
    backup = back_up(site.daemon)
    site.daemon.cli("runs", "drop", "toaster", "--lessons")
    replace_home(site.daemon, backup)
    site.daemon.start()
    fleet.agree_on({"kettle": "repair"})
    assert not site.daemon.has_on_disk(b"toaster")


def test_an_undone_import_stays_undone(site: Site, tmp_path: Path) -> None:
    daemon = site.daemon
    for name, task in [("kept", GLAZE), ("undone", TASK)]:
        (tmp_path / f"{name}.csv").write_text(f'input,answer\n"{task}",otter\n')
        daemon.cli("import", str(tmp_path / f"{name}.csv"), "--bank", BANK)
    backup = back_up(daemon)
    daemon.cli("import", "--undo")
    remains = found(daemon, WORD)
    replace_home(daemon, backup)
    daemon.start()
    assert [it["undone"] for it in daemon.cli("import", "--list")["imports"]] == [True, False]
    assert found(daemon, WORD) == remains
    assert site.answers(GLAZE) == ["otter"]


def test_an_event_that_waited_in_the_backup_is_erased_and_a_later_one_is_not(site: Site) -> None:
    daemon = site.daemon
    daemon.stop()
    spool(daemon, "before", TASK)
    backup = back_up(daemon)
    daemon.start().cli("runs", "drop", "--words", WORD)
    replace_home(daemon, backup)
    spool(daemon, "after", TASK)
    daemon.start()
    assert [run["name"] for run in daemon.cli("runs", "--all")["runs"]] == ["hook:desk:after"]


def test_words_are_erased_from_a_backup_that_alone_had_them(site: Site) -> None:
    daemon = site.daemon
    prompt(daemon, "expired", TASK)
    backup = back_up(daemon)
    daemon.stop()
    shutil.rmtree(daemon.home / "hooks")
    assert daemon.start().cli("runs", "drop", "--words", WORD)["found"] == []
    replace_home(daemon, backup)
    daemon.start()
    assert holders(site) == []


def test_what_a_customer_says_after_the_erasure_survives_restarts_and_restores(site: Site) -> None:
    daemon = site.daemon
    site.work(TASK, "heron")
    earlier = back_up(daemon)
    daemon.cli("runs", "drop", "--words", WORD)
    site.work(TASK, "ibis")
    later = back_up(daemon, "later")
    replace_home(daemon, earlier)
    daemon.start()
    assert found(daemon, WORD) == []
    prompt(daemon, "new", TASK)
    daemon.stop()
    assert found(daemon.start(), WORD) == ["conversation"]
    assert not replace_home(daemon, later)["has_due_erasures"]
    assert found(daemon.start(), WORD) == ["run", "example"]


def test_an_erasure_fails_until_the_replaced_home_is_deleted(site: Site) -> None:
    daemon = site.daemon
    site.work(TASK, "heron")
    prompt(daemon, "chat", TASK)
    lesson = daemon.cli("teach", "Ask before a refund.")["id"]
    backup = back_up(daemon)
    daemon.stop()
    replaced = daemon.cli("restore", backup, "--force")["replaced"]
    daemon.start()
    for command in [("runs", "drop", "hook:desk:chat"), ("runs", "drop", "--words", WORD), ("forget", lesson)]:
        done = daemon._run(*command)
        assert done.returncode == 1
        assert Path(replaced).name in str(json.loads(done.stdout)["left"])
    shutil.rmtree(replaced)
    assert holders(site) == []
    assert not daemon.cli("runs", "drop", "--words", WORD)["incomplete"]


@pytest.mark.parametrize("has_log", [False, True])
def test_a_lost_home_keeps_its_erasures_only_with_a_copy_of_their_log(
    site: Site, new_daemon: NewDaemon, has_log: bool
) -> None:
    site.work(TASK, "heron")
    backup = back_up(site.daemon)
    site.daemon.cli("runs", "drop", "--words", WORD)
    site.daemon.stop()
    new = Site(new_daemon())
    if has_log:
        new.daemon.home.mkdir()
        shutil.copy(site.daemon.home / "erasures.jsonl", new.daemon.home)
    assert "may be back" in new.daemon.text("restore", backup, "--force")
    new.daemon.start()
    assert bool(holders(new)) != has_log


def test_a_fleet_returns_the_erasures_of_a_site_that_has_lost_its_disk(
    new_daemon: NewDaemon, upstream: Upstream, tmp_path: Path
) -> None:
    fleet = Fleet(new_daemon, upstream)
    site = Site(fleet.add_site().daemon)
    fleet.add_site()
    daemon = site.daemon
    site.work(TASK, "heron")
    site.work(GLAZE, "otter")
    for session in ("erased", "reused"):
        prompt(daemon, session, TASK)
    (tmp_path / "cases.csv").write_text('input,answer\n"My wheel squeaks.",oil\n')
    daemon.cli("import", str(tmp_path / "cases.csv"), "--bank", BANK)
    with Memory(home=daemon.home, autostart=False) as memory:
        memory.request("begin", {"name": "open", "task": TASK})
        backup = back_up(daemon)
        memory.request("end", {"run": "open@1", "outcome": "unknown"})
    daemon.cli("import", "--undo")
    daemon.cli("runs", "drop", "--words", WORD, "--lessons", "--yes")
    daemon.cli("sync", "--wait")

    daemon.stop()
    shutil.rmtree(daemon.home)
    daemon.cli("restore", backup)
    daemon.start()
    wait_for(lambda: not found(daemon, WORD) and not holders(site), "the erasure that the fleet returns")
    assert [it["undone"] for it in daemon.cli("import", "--list")["imports"]] == [True]
    assert "run" in found(daemon, GLAZE)
    prompt(daemon, "reused", TASK)
    daemon.stop()
    daemon.start().cli("sync", "--wait")
    assert found(daemon, WORD) == ["conversation"]


def test_deleted_threads_and_state_logs_stay_deleted(daemon: Daemon) -> None:
    daemon.cli("bank", "create", "team")
    daemon.cli("bank", "use", "team")
    shared_later, kept = ({"configurable": {"thread_id": name}} for name in ["shared later", "kept"])
    local = FolkloreSaver(Memory(home=daemon.home, autostart=False))
    save(local, TASK, shared_later)
    save(local, GLAZE, kept)
    OlderClient(team(daemon)).save(TASK)
    backup = back_up(daemon)
    saver = FolkloreSaver(team(daemon))
    save(saver, TASK, shared_later)
    saver.delete_thread("shared later")
    team(daemon).request("state/delete", {"bank": "team", "key": KEY})
    replace_home(daemon, backup)
    daemon.start()
    saver = FolkloreSaver(team(daemon))
    assert saver.get(shared_later) is None
    assert entries(team(daemon)) == []
    assert load(saver, kept) == GLAZE


def test_an_erasure_that_cannot_be_logged_still_erases_and_fails(site: Site) -> None:
    site.work(TASK, "heron")
    (site.daemon.home / "erasures.jsonl").mkdir()
    done = site.daemon._run("runs", "drop", "--words", WORD)
    assert done.returncode == 1
    assert "a restore would undo it" in done.stdout
    assert holders(site) == []

"""Erased words are in no byte of any home or new backup. `ERASURE_SEED` chooses another history."""

import gzip
import json
import os
import random
import re
import shutil
import unicodedata
import zlib
from contextlib import suppress
from pathlib import Path

import pytest
import zstandard

import routes
from daemons import Daemon, wait_for
from example_sites import BANK, GLAZE, KILN, NewDaemon, Site, agree, join, start
from test_routes import new_checkout

SEED = int(os.environ.get("ERASURE_SEED", "1"))
WORD = "zugzwanger"
TASK = f"My kiln does not heat up, says {WORD}."
NAMES = ["Zoë O'Dwyer", "Οδυσσέας Βλάχος", "𠮷田美咲"]
NOTE = "quillwort"
"""Stands beside each of `NAMES` in runs that lack `WORD`, so that any spelling of a name leaves the same trace."""
DECOMPRESSORS = {
    b"\x28\xb5\x2f\xfd": lambda: zstandard.ZstdDecompressor().decompressobj(),
    b"\x1f\x8b\x08": lambda: zlib.decompressobj(wbits=31),
}


def has_word(data: bytes) -> bool:
    """Also searches compressed streams, at any offset and depth. An index may hold only the word's stem."""
    if any(word.encode() in data.lower() for word in (WORD[:-2], NOTE)):
        return True
    for magic, decompressor in DECOMPRESSORS.items():
        for match in re.finditer(re.escape(magic), data):
            with suppress(zstandard.ZstdError, zlib.error):
                if has_word(decompressor().decompress(data[match.start() :])):
                    return True
    return False


def holders(*sites: Site) -> list[Path]:
    """Begins again if a daemon moves a file meanwhile."""
    while True:
        with suppress(FileNotFoundError):
            paths = [path for site in sites for path in site.daemon.home.rglob("*")]
            return [
                path for path in paths if not path.is_dir() and not path.is_socket() and has_word(path.read_bytes())
            ]


def settle(sites: list[Site]) -> None:
    def are_equal() -> bool:
        for site in sites:
            site.daemon._run("sync", "--wait")
        banks = [bank for site in sites for bank in site.daemon.cli("bank", "list")["banks"]]
        return len({bank["held_root"] for bank in banks if bank["name"] == BANK}) == 1

    wait_for(are_equal, "equal records at every site")


def cut_off(daemon: Daemon) -> None:
    daemon.stop()
    daemon.start_cut_off()


def heal(daemon: Daemon) -> None:
    daemon.stop()
    daemon.start()


def restore(daemon: Daemon, backup: Path) -> None:
    daemon.stop()
    shutil.rmtree(daemon.home)
    daemon.cli("restore", str(backup))
    daemon.start()


@pytest.fixture
def sites(new_daemon: NewDaemon) -> list[Site]:
    def fast_daemon() -> Daemon:
        daemon = new_daemon()
        daemon.speedup = 10
        return daemon

    owner = start(fast_daemon)
    sites = [owner, join(owner, fast_daemon), join(owner, fast_daemon)]
    for site in sites:
        site.daemon.cli("bank", "use", BANK)
    return sites


def plant(sites: list[Site], rng: random.Random, folder: Path) -> None:
    checkout = new_checkout(folder)
    for number, route in enumerate(rng.sample(list(routes.ROUTES), len(routes.ROUTES))):
        task = rng.choice([TASK, f"{TASK} It is kiln {number}."])
        calls = rng.choice([[], [routes.Call("get_ticket", {"about": WORD}, f"Error: no ticket about {WORD}")]])
        job = routes.Job(f"job-{number}", task, calls, "heron", "success")
        if rng.random() < 0.5:
            job = routes.Job(job.name, task, calls, "heron", "failure", expected=f"ask {WORD}")
        routes.ROUTES[route](routes.Site(rng.choice(sites).daemon, checkout, ""), job)
    plant_names(sites, rng, checkout)
    table = folder / "table.csv"
    table.write_text(f"input,answer\nWhere is the wheel of {WORD}?,otter\n")
    importer = rng.choice(sites).daemon
    importer.cli("import", str(table), "--bank", BANK)
    importer.cli("import", "--undo")
    rng.choice(sites).work("Who mends the roof?", "heron", expected=WORD)


def plant_names(sites: list[Site], rng: random.Random, checkout: Path) -> None:
    """Each name is in the task of one run, and in the escaped result of another."""
    for number, name in enumerate(NAMES):
        spelling = unicodedata.normalize(rng.choice(["NFC", "NFD"]), name.replace("'", "\u2019"))
        result = json.dumps({"name": spelling, "note": NOTE})
        call = routes.Call("get_ticket", {}, rng.choice([result, json.dumps({"body": result})]))
        for job in [
            routes.Job(f"plain-{number}", f"Send the {NOTE} to {spelling}.", [], "heron", "success"),
            routes.Job(f"escaped-{number}", f"Who owns wheel {number}?", [call], "heron", "success"),
        ]:
            rng.choice(list(routes.ROUTES.values()))(routes.Site(rng.choice(sites).daemon, checkout, ""), job)


def regrade_across_a_restore(sites: list[Site], site: Site, answers: list[str], backup: Path) -> str:
    run = site.work(TASK, "otter")
    site.daemon.cli("backup", str(backup))
    for answer in answers:
        site.daemon.cli("end", run, "--outcome", "failure", "--expected", answer)
    settle(sites)
    restore(site.daemon, backup)
    settle(sites)
    return run


def test_a_word_from_every_route_is_gone_after_the_heal(sites: list[Site], tmp_path: Path) -> None:
    rng = random.Random(SEED)
    sites[0].work(KILN, "crane")
    settle(sites)
    away = rng.choice(sites[1:]).daemon
    cut_off(away)
    plant(sites, rng, tmp_path)
    heal(away)
    answers = rng.choices(["ibis", "heron", "stork"], k=rng.randint(1, 3))
    regrade_across_a_restore(sites, rng.choice(sites[1:]), answers, tmp_path / "old")
    assert all(holders(site) for site in sites)
    assert has_word((tmp_path / "old").read_bytes())

    away = rng.choice(sites[1:]).daemon
    cut_off(away)
    for site in rng.sample(sites, len(sites)):
        for words in [WORD, *NAMES]:
            report = site.daemon.cli("runs", "drop", "--words", words.upper(), "--yes")
            assert report["left"] == []
        assert holders(site) == []
        assert site.daemon is not away or "not connected" in str(report["elsewhere"])
    heal(away)
    settle(sites)

    assert holders(*sites) == []
    agree(sites, KILN, ["crane"])
    for number, site in enumerate(sites):
        backup = tmp_path / f"new-{number}"
        site.daemon.cli("backup", str(backup))
        assert not has_word(backup.read_bytes())
    injected = rng.choice(sites).daemon.home / "injected"
    for copy in [TASK.encode(), zstandard.compress(gzip.compress(TASK.encode() * 9))]:
        injected.write_bytes(b"header" + copy + b"trailer")
        assert holders(*sites) == [injected]


@pytest.mark.parametrize("first", [0, 1], ids=["owner", "member"])
def test_two_sites_drop_the_same_text_during_a_partition(sites: list[Site], first: int) -> None:
    runs = [(site, site.work(TASK, "heron")) for site in (sites[first], sites[2])]
    settle(sites)
    cut_off(sites[2].daemon)
    for site, run in runs:
        assert "supports it" in str(site.daemon.cli("runs", "drop", run)["left"])
    heal(sites[2].daemon)
    settle(sites)
    wait_for(lambda: not holders(*sites), "the erasure at every site")


def test_a_restored_site_drops_the_examples_of_grades_that_it_lost(sites: list[Site], tmp_path: Path) -> None:
    run = regrade_across_a_restore(sites, sites[1], ["ibis", "stork"], tmp_path / "old")
    sites[1].daemon.cli("runs", "drop", run)
    wait_for(lambda: not holders(*sites), "the erasure at every site")


def test_forgetting_an_example_everywhere_takes_its_former_answers(sites: list[Site]) -> None:
    run = sites[1].work(TASK, "heron")
    sites[1].daemon.cli("end", run, "--outcome", "failure", "--expected", "ibis")
    settle(sites)
    [example] = sites[0].daemon.cli("list", "--examples")["lessons"]
    sites[0].daemon.cli("forget", example["id"], "--everywhere")
    wait_for(lambda: not holders(sites[0], sites[2]), "the erasure at the sites without the run")


def test_a_preview_or_a_refused_request_erases_nothing(new_daemon: NewDaemon) -> None:
    site = start(new_daemon)
    runs = [site.work(TASK, "heron"), site.work(GLAZE, "otter")]
    for args, code in [(["--words", " ", "--yes"], 2), (["--words", "my"], 2), ([*runs, "missing"], 4)]:
        assert site.daemon._run("runs", "drop", *args).returncode == code
    for args in [["--words", WORD], runs[:1]]:
        found = site.daemon.cli("runs", "drop", *args, "--dry-run")["found"]
        assert [holder["kind"] for holder in found] == ["run", "example"]
    assert len(site.daemon.cli("runs", "drop", *runs)["found"]) == 4
    assert holders(site) == []

"""Results outlast a stop, the retirement of their node, and a restore."""

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from daemons import Daemon, wait_for
from fleet import BANK, Fleet, Site
from gateways import serving

SUBJECT = "pallet rate"


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon]) -> Iterator[Fleet]:
    with serving() as model, closing(Fleet(new_daemon, model)) as fleet:
        fleet.learn(SUBJECT, "Round the pallet rate up.")
        yield fleet


def work(site: Site, runs: int, *, passes: bool) -> None:
    for _ in range(runs):
        site.work(SUBJECT, lambda _: passes)


def test_a_retired_pod_leaves_all_its_results_and_a_removed_member_none(fleet: Fleet) -> None:
    pod = fleet.join()
    node = pod.daemon.cli("status")["node"]
    # The third run waits for its batch.
    work(pod, 3, passes=True)
    pod.daemon.stop()
    wait_for(lambda: fleet.owner.record(SUBJECT).startswith("3 of 3 "), "the last results")
    fleet.owner.daemon.cli("bank", "remove", node, "--keep-ticket", "--bank", BANK)
    for site in [fleet.owner, fleet.join(), fleet.join("--query-only")]:
        assert site.record(SUBJECT).startswith("3 of 3 ")

    fleet.owner.daemon.cli("bank", "remove", node, "--bank", BANK)
    assert not fleet.owner.record(SUBJECT)


def test_a_restored_node_adds_to_its_published_results_even_if_it_works_before_it_syncs(
    fleet: Fleet, tmp_path: Path
) -> None:
    site = fleet.join()
    backup = str(tmp_path / "backup")
    work(site, 1, passes=False)
    site.daemon.cli("backup", backup)
    work(site, 2, passes=False)
    fleet.sync()
    site.daemon.stop()
    site.daemon.cli("restore", backup, "--force")
    site.daemon.start_cut_off()
    work(site, 4, passes=True)
    site.daemon.stop()
    site.daemon.start()
    wait_for(lambda: fleet.owner.record(SUBJECT).startswith("4 of 7 "), "the sum of all runs")

"""What the writer of rules is shown of an agent's grades, rules, system prompt and long runs."""

from collections.abc import Callable

import pytest

from claims import Fleet
from daemons import Daemon
from gateways import Upstream


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = lambda _: []
    return fleet


def test_the_writer_gets_the_totals_of_runs_that_its_window_leaves_out(fleet: Fleet) -> None:
    site = fleet.add_site(window=4)
    for number in range(24):
        site.decide("kettle", "repair" if number < 2 else None, name=f"job{number}")
    site.settle()
    site.learn("toaster", "refund")
    assert "latest 25 graded runs, 22 passed and 3 failed" in site.prompts[-1]
    assert "latest 20 graded runs, 19 passed and 1 failed" in site.prompts[-1]
    assert "favours failures" in site.prompts[-1]

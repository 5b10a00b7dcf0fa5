"""The daemon answers a request that cannot wait."""

from daemons import Daemon
from gateway_agents import HTTP

RULE = "Check the ledger twice before any payout."
WAIT_HEADER = "Folklore-Wait-Ms"


def test_any_wait_gets_the_briefing_and_a_malformed_one_is_refused(daemon: Daemon) -> None:
    daemon.cli("teach", "--all-projects", RULE)
    for wait, status, text in [("0", 200, RULE), (str(2**64 - 1), 200, RULE), ("soon", 400, WAIT_HEADER)]:
        origin = {"agent": "claude-code", "session": wait, "project": "shop", "bank": None}
        event = {"id": "1", "origin": origin, "kind": {"type": "prompt", "text": "Pay the supplier"}}
        headers = {"Authorization": f"Bearer {daemon.token}", WAIT_HEADER: wait}
        response = HTTP.post(f"{daemon.url}/v1/hook", json=event, headers=headers)
        assert (response.status_code, text in response.text) == (status, True), wait

"""The gateway tells the daemon how long a request waits, and the daemon answers a request that cannot wait."""

from daemons import TIMEOUT, Daemon
from gateway_agents import HTTP, Conversation
from gateways import Handler, Received, Upstream, gateway, serving

RULE = "Check the ledger twice before any payout."
WAIT_HEADER = "Folklore-Wait-Ms"


def test_the_remaining_wait_travels_in_a_header(daemon: Daemon, upstream: Upstream) -> None:
    def forward(handler: Handler, request: Received) -> None:
        headers = {name: value for name, value in request.headers.items() if name.lower() != "host"}
        response = HTTP.request(request.method, daemon.url + request.path, content=request.body, headers=headers)
        handler.reply(response.content, response.status_code)

    with serving() as relay:
        relay.respond = forward
        with gateway(daemon, upstream.url, f"--url={relay.url}", FOLKLORE_TOKEN=daemon.token) as url:
            Conversation(url, upstream, "Build geo", Run="hurried").ask()
    [prompt] = [request for request in relay.received if request.path == "/v1/hook" and request.json.get("urgent")]
    assert int(prompt.headers[WAIT_HEADER]) > 1000 * TIMEOUT // 2
    assert "deadline" not in prompt.json


def test_any_wait_gets_the_briefing_and_a_malformed_one_is_refused(daemon: Daemon) -> None:
    daemon.cli("teach", "--all-projects", RULE)
    for wait, status, text in [("0", 200, RULE), (str(2**64 - 1), 200, RULE), ("soon", 400, WAIT_HEADER)]:
        origin = {"agent": "claude-code", "session": wait, "project": "shop", "bank": None}
        event = {"id": "1", "origin": origin, "kind": {"type": "prompt", "text": "Pay the supplier"}}
        headers = {"Authorization": f"Bearer {daemon.token}", WAIT_HEADER: wait}
        response = HTTP.post(f"{daemon.url}/v1/hook", json=event, headers=headers)
        assert (response.status_code, text in response.text) == (status, True), wait

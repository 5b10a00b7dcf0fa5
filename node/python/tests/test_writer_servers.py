"""The writer works on servers with small windows, small accounts and impatient proxies."""

import json
from collections.abc import Callable

import pytest

from claims import Fleet, Site, answers_in
from daemons import Daemon, wait_for
from gateways import Handler, Json, Received, Upstream

NOTE = "The box came late and was wet, so we want help with it now. " * 10
Reply = tuple[int, Json] | None


class Server:
    """Stands before the writer. `script` gets a request's input tokens and output limit, and may reply in its place."""

    def __init__(self, new_daemon: Callable[[], Daemon], upstream: Upstream) -> None:
        self.fleet = Fleet(new_daemon, upstream)
        self.script: Callable[[int, int | None], Reply] = lambda _read, _limit: None
        self.sizes: list[int] = []
        upstream.respond = self.respond

    def respond(self, handler: Handler, request: Received) -> None:
        if request.method == "POST" and "EXISTING LESSONS" in (prompt := json.dumps(request.json["messages"])):
            self.sizes.append(len(prompt) // 4)
            limit = request.json.get("max_tokens") or request.json.get("max_completion_tokens")
            if reply := self.script(self.sizes[-1], limit):
                return handler.reply(json.dumps(reply[1]).encode(), reply[0])
        return self.fleet.respond(handler, request)

    def site_with_runs(self, **settings: int) -> Site:
        site = self.fleet.add_site(**settings)
        for number in range(40):
            site.decide("kettle", name=f"pass{number}", note=f"{number}. {NOTE}")
        site.post("jobs/retry", id="attempts")
        site.settle()
        self.sizes.clear()
        return site


@pytest.fixture
def server(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Server:
    return Server(new_daemon, upstream)


def error(status: int, message: str) -> Reply:
    return status, {"error": {"message": message}}


@pytest.mark.parametrize(
    ("size", "status", "refusal"),
    [
        (32768, 400, "This model's maximum context length is 32768 tokens. You requested too many output tokens."),
        (16384, 400, "This model's maximum context length is 16384 tokens. You requested too many output tokens."),
        (30000, 429, "Request too large for writer on tokens per min (TPM): Limit 30000, Requested 40000."),
    ],
)
def test_long_reasoning_gets_the_room_that_is_left(server: Server, size: int, status: int, refusal: str) -> None:
    def reason(read: int, limit: int | None) -> Reply:
        if read + (limit or 0) > size:
            return error(status, refusal)
        if (written := limit or size - read) >= 10_000:
            return None
        usage = {"prompt_tokens": read, "completion_tokens": written}
        return 200, {"choices": [{"message": {"content": ""}, "finish_reason": "length"}], "usage": usage}

    site = server.site_with_runs()
    server.script = reason
    site.learn("lamp", "refund")
    assert answers_in(site.advice()) == {"lamp": "refund"}, site.jobs()


@pytest.mark.parametrize("status", [408, 504, 524])
def test_a_proxys_timeout_gets_fewer_runs_and_then_fails_until_a_retry(server: Server, status: int) -> None:
    site = server.site_with_runs()
    server.script = lambda _read, _limit: error(status, "Timeout")
    site.learn("lamp", "refund")
    [job] = site.jobs()["jobs"]
    assert job["state"] == "failed"
    assert f"HTTP {status}" in job["reason"]
    first, second, third = server.sizes
    assert first > second >= third
    server.script = lambda _read, _limit: None
    site.post("jobs/retry", id="all")
    site.settle()
    assert answers_in(site.advice()) == {"lamp": "refund"}


def test_a_server_that_is_down_behind_its_proxy_fails_no_job(server: Server) -> None:
    site = server.fleet.add_site()
    server.script = lambda _read, _limit: error(502, "Bad Gateway") if len(server.sizes) <= 4 else None
    site.decide("lamp", "refund")
    site.post("jobs/retry", id="attempts")
    wait_for(lambda: answers_in(site.advice()) == {"lamp": "refund"}, "the rule")
    assert len(set(server.sizes[:5])) == 1


@pytest.mark.parametrize(("tokens", "is_small"), [(4096, True), (32768, False)])
def test_jobs_and_doctor_name_a_context_that_drops_most_runs(server: Server, tokens: int, is_small: bool) -> None:
    site = server.site_with_runs(context_tokens=tokens)
    site.learn("lamp", "refund")
    for command in ["jobs", "doctor"]:
        assert (f"context of {tokens} tokens" in site.daemon._run(command).stdout) == is_small

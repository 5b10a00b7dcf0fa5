"""A request makes one call to the daemon before the model's answer, and one after it."""

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import pytest

from boatyard import CLERK, Call, message_of
from daemons import TIMEOUT, Daemon
from gateway_agents import CHAT, HTTP, Conversation, steps_by_run
from gateways import Handler, Json, Received, Upstream, chat, gateway, serving
from test_gateway_replicas import Thinker, thinking_model

BATCH = "/v1/hook/batch"
SAVE = "/v1/hook/receipts/save"
MODEL = "the model"
ONE_EACH = [BATCH, MODEL, SAVE]
RULE = "Check the ledger twice before any payout."
SPARES = "Spare cleats are in the loft."
WAIT_HEADER = "Folklore-Wait-Ms"


class Wiretap:
    """Stands between gateways and their daemon, and notes their calls in order with the model's."""

    def __init__(self, daemon: Daemon, model: Upstream, relay: Upstream) -> None:
        self.daemon = daemon
        self.model = model
        self.relay = relay
        self.has_batches = True
        # One list gives the order of both servers' requests.
        relay.received = model.received
        relay.respond = self.forward

    def forward(self, handler: Handler, request: Received) -> None:
        path = request.path if self.has_batches or request.path != BATCH else "/v1/unknown"
        headers = {name: value for name, value in request.headers.items() if name.lower() != "host"}
        response = HTTP.request(request.method, self.daemon.url + path, content=request.body, headers=headers)
        # A gateway that stops leaves its long poll.
        with suppress(ConnectionError):
            handler.reply(response.content, response.status_code)

    @contextmanager
    def gateway(self) -> Iterator[str]:
        env = {"FOLKLORE_TOKEN": self.daemon.token, "FOLKLORE_TEST_WAIT_FACTOR": "25"}
        with gateway(self.daemon, self.model.url, f"--url={self.relay.url}", wait_ms=TIMEOUT * 1000, **env) as url:
            # It has looked up its bank.
            self.model.received.clear()
            yield url

    def take_calls(self) -> list[str]:
        """The calls since the last time, without those that a gateway makes by itself."""
        calls = []
        for request in self.model.received:
            if request.path in (CHAT, "/v1/messages"):
                calls.append(MODEL)
            elif request.method == "POST" and request.path != "/v1/hook/gateways" and request.json.get("keys") != []:
                calls.append(request.path)
        self.model.received.clear()
        return calls

    def ask(self, url: str, messages: list[Json], reply: Json, run: str | None) -> str:
        """Returns the request that the model has got."""
        answer = json.dumps({"choices": [{"index": 0, "message": reply, "finish_reason": "stop"}]})
        self.model.respond = lambda handler, _: handler.reply(answer.encode())
        headers = {"Folklore-Run": run} if run else {}
        HTTP.post(url + CHAT, json={"messages": messages, "tools": CLERK.tools}, headers=headers).raise_for_status()
        return next(it for it in reversed(self.model.received) if it.path == CHAT).body.decode()


@pytest.fixture
def tap(daemon: Daemon, upstream: Upstream) -> Iterator[Wiretap]:
    daemon.cli("teach", "--all-projects", RULE)
    with serving() as relay:
        yield Wiretap(daemon, upstream, relay)


def queries(count: int, last_result: str = "[[7]]") -> tuple[Json, list[Json]]:
    results = ["[[7]]"] * (count - 1) + [last_result]
    return message_of([Call("run_query", {"page": page}, result) for page, result in enumerate(results)])


def test_any_number_of_results_takes_one_call_at_any_replica(tap: Wiretap) -> None:
    tap.daemon.cli("teach", "--project", "gateway", "--when", "no spare cleat", SPARES)
    with tap.gateway() as first, tap.gateway() as second:
        for run in "named", None:
            messages: list[Json] = [{"role": "user", "content": f"Pay for run {run}."}]
            # A gateway that has not passed the latest reply must find its receipt.
            turns = [(first, queries(1)), (first, queries(12)), (second, queries(3, "There is no spare cleat."))]
            for url, (reply, results) in turns:
                assert tap.ask(url, messages, reply, run).count(RULE) == 1
                assert tap.take_calls() == ONE_EACH
                messages += [reply, *results]
            sent = tap.ask(first, messages, {"role": "assistant", "content": "Paid."}, run)
            assert tap.take_calls() == ONE_EACH
            assert (sent.count(RULE), sent.count(SPARES)) == (1, 1)
    assert [run["steps"] for run in tap.daemon.cli("runs", "--all")["runs"]] == [16, 16]


def test_a_further_conversation_joins_its_run_in_one_call(tap: Wiretap) -> None:
    with tap.gateway() as url:
        for task in "Plan the payout.", "Write the letter.":
            messages: list[Json] = [{"role": "user", "content": task}]
            for reply, results in queries(2), ({"role": "assistant", "content": "Done."}, []):
                assert tap.ask(url, messages, reply, "team").count(RULE) == 1
                assert tap.take_calls() == ONE_EACH
                messages += [reply, *results]
        HTTP.post(f"{url}/folklore/end", headers={"Folklore-Run": "team"}).raise_for_status()
        assert tap.take_calls() == ["/v1/hook/receipts/find", BATCH, "/v1/hook/end"]
    # The second prompt is a step.
    assert [run["steps"] for run in tap.daemon.cli("runs", "--all")["runs"]] == [5]


def test_signed_thinking_adds_no_call(tap: Wiretap) -> None:
    tap.model.respond = thinking_model
    thinker = Thinker()
    with tap.gateway() as first, tap.gateway() as second:
        for url in first, first, second, first:
            thinker.ask(url)
            assert tap.take_calls() == ONE_EACH


@pytest.mark.parametrize("usage", [{"prompt_tokens": 1234, "completion_tokens": 56}, None])
def test_the_receipt_waits_for_the_usage_that_a_client_has_asked_for(tap: Wiretap, usage: Json | None) -> None:
    def stream(handler: Handler, _: Received) -> None:
        events = [*chat("id", None, "Paid.")[1], {"choices": [], "usage": usage}]
        handler.send_response(200)
        handler.send_header("Content-Type", "text/event-stream")
        handler.send_header("Transfer-Encoding", "chunked")
        handler.end_headers()
        # The gateway reads one chunk at a time.
        for data in [*map(json.dumps, events), "[DONE]"]:
            line = f"data: {data}\n\n"
            handler.wfile.write(f"{len(line):x}\r\n{line}\r\n".encode())
        handler.wfile.write(b"0\r\n\r\n")

    tap.model.respond = stream
    body = {"messages": [{"role": "user", "content": "Pay."}], "stream_options": {"include_usage": True}}
    with tap.gateway() as url:
        HTTP.post(url + CHAT, json=body | {"stream": True}, headers={"Folklore-Run": "streamed"}).raise_for_status()
        [receipt] = [request.json["receipt"] for request in tap.model.received if request.path == SAVE]
        assert tap.take_calls() == ONE_EACH
    [turn] = receipt["turns"]
    assert receipt["reply"]["text"] == "Paid."
    assert (turn["turn"]["input_tokens"] == 1234) == (usage is not None)


def test_the_events_of_a_batch_that_the_daemon_refuses_go_one_by_one(tap: Wiretap) -> None:
    tap.has_batches = False
    with tap.gateway() as first, tap.gateway() as second:
        messages: list[Json] = [{"role": "user", "content": "Pay the supplier."}]
        for url, (reply, results) in (first, queries(2)), (first, queries(3)), (second, queries(1)):
            assert tap.ask(url, messages, reply, "older").count(RULE) == 1
            messages += [reply, *results]
    assert [len(steps) for steps in steps_by_run(tap.daemon)] == [5]


def test_the_remaining_wait_travels_in_a_header(tap: Wiretap) -> None:
    with tap.gateway() as url:
        Conversation(url, tap.model, "Build geo", Run="hurried").ask()
    [batch] = [request for request in tap.model.received if request.path == BATCH]
    assert int(batch.headers[WAIT_HEADER]) > 1000 * TIMEOUT // 2
    assert [(event["urgent"], "deadline" in event) for event in batch.json["events"]] == [(True, False)]

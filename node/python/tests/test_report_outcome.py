"""`report_outcome`, which ends a run behind a real gateway."""

import json
from typing import Any

import httpx
import pytest

from daemons import TIMEOUT, Daemon
from folklore_memory import report_outcome
from folklore_memory._gateway import BASE_URL_VARIABLES
from gateways import serving


@pytest.fixture(autouse=True)
def _without_base_urls(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in BASE_URL_VARIABLES:
        monkeypatch.delenv(name, raising=False)


def call_model(base_url: str, headers: dict[str, str]) -> None:
    body = {"model": "m", "messages": [{"role": "user", "content": "Build zlib"}]}
    url = f"{base_url}/chat/completions"
    httpx.post(url, json=body, headers=headers, timeout=TIMEOUT, trust_env=False).raise_for_status()


def test_the_outcome_reaches_the_run_wherever_its_model_calls_had_the_token(
    daemon: Daemon, url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    call_model(f"{url}/token/secret/v1", {"Folklore-Run": "in-url"})
    monkeypatch.setenv("ANTHROPIC_BASE_URL", f"{url}/token/secret/")
    assert report_outcome("in-url", "success", timeout=TIMEOUT)
    call_model(f"{url}/v1", {"Folklore-Run": "in-header", "Folklore-Token": "secret"})
    for _ in range(2):
        assert report_outcome("in-header", "failure", gateway=f"{url}/v1", token="secret", timeout=TIMEOUT)
    assert '"outcome": "success"' in json.dumps(daemon.cli("why", "in-url"))
    assert '"outcome": "failure"' in json.dumps(daemon.cli("why", "in-header"))


def test_what_was_not_stored_is_warned_of(url: str, caplog: pytest.LogCaptureFixture) -> None:
    assert not report_outcome("unknown", "success", gateway=f"{url}/token/secret/v1", timeout=TIMEOUT)
    assert "no request had the run 'unknown'" in caplog.text
    assert "secret" not in caplog.text
    call_model(f"{url}/v1", {"Folklore-Run": "job"})
    assert not report_outcome("job", "failure", correction="x" * 16385, gateway=url, timeout=TIMEOUT)
    assert "16384" in caplog.text
    assert not report_outcome("job", "failure", correction="Ask first.", gateway=url, timeout=TIMEOUT)
    assert "the correction was not kept" in caplog.text


def test_another_server_does_not_get_the_correction_and_an_absent_one_does_not_raise(
    caplog: pytest.LogCaptureFixture,
) -> None:
    with serving() as provider:
        provider.respond = lambda handler, _: handler.reply(b"not found", 404)
        assert not report_outcome("job", "failure", correction="Ask first.", gateway=f"{provider.url}/v1")
    assert [(request.path, request.body) for request in provider.received] == [("/folklore/health", b"")]
    assert "no Folklore gateway" in caplog.text
    caplog.clear()
    assert not report_outcome("job", "failure", gateway=provider.url, retry_for=0.2)
    assert "may not have been stored at 127.0.0.1" in caplog.text


def test_a_grade_is_sent_again_until_it_is_stored(caplog: pytest.LogCaptureFixture) -> None:
    # Each attempt asks for the gateway's health first.
    statuses = [502, 200, 503, 200, 200]
    body = json.dumps({"ok": True, "queued": 0, "stored": True, "warning": "its run may lack steps"}).encode()
    with serving() as balancer:
        balancer.respond = lambda handler, _: handler.reply(body, statuses.pop(0))
        assert report_outcome("job", "failure", "Ask first.", gateway=balancer.url, timeout=TIMEOUT)
    assert not statuses
    assert "may lack steps" in caplog.text


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        *(({"run": run}, "a run's name") for run in ["", " job", "job\n", "jöb", "x" * 201]),
        ({"outcome": "partial"}, "must be"),
        ({"token": "two\nlines"}, "folklore token create"),
        ({"gateway": "127.0.0.1:7878"}, "must look like"),
        ({"gateway": "http://127.0.0.1:port"}, "must look like"),
        ({}, "no gateway"),
    ],
)
def test_a_malformed_argument_raises(arguments: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        report_outcome(**{"run": "job", "outcome": "success", **arguments})

"""`folklore fleet` checks its model, and queued jobs follow that model when it changes."""

import json
import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from daemons import PROGRAM, TIMEOUT, Daemon, wait_for
from folklore_memory import Memory, report_outcome
from gateways import Handler, Json, Received, Upstream, gateway

KEY = "sesame"
RULE = "A damaged parcel is booked to the reserve account."
MODELS = [
    {"id": "current"},
    {"id": "ageing", "shutdown_date": "2999-01-01"},
    {"id": "gone", "shutdown_date": "2020-01-01"},
    {"id": "withdrawn", "lifecycle": "retired"},
]


class Provider:
    """Refuses unknown paths, keys and models. It answers every prompt with `RULE` as a lesson."""

    def __init__(self, server: Upstream) -> None:
        self.url = server.url
        self.received = server.received
        self.prefixes = ("/v1/", "/v1beta/")
        self.may_list = True
        self.models = MODELS
        server.respond = self._respond

    def _respond(self, handler: Handler, request: Received) -> None:
        status, body = self._answer(request)
        handler.reply(json.dumps(body if status == 200 else {"error": {"message": body}}).encode(), status)

    def _answer(self, request: Received) -> tuple[int, Json | str]:
        if not request.path.startswith(self.prefixes):
            return 404, "Resource not found"
        if not any(value.endswith(KEY) for value in request.headers.values()):
            return 400 if "v1beta" in request.path else 401, "API key not valid"
        if request.method == "GET" and not self.may_list:
            return 403, "Missing scopes"
        if request.method == "GET":
            return 200, {"models": [{"name": "models/current"}]} if "v1beta" in request.path else {"data": self.models}
        if request.json.get("model") not in ("current", "alias"):
            return 404, "No such model"
        lesson = {"action": "add", "kind": "strategy", "quote": RULE, "text": RULE, "when": []}
        message = {"role": "assistant", "content": json.dumps({"operations": [lesson], "lessons": []})}
        return 200, {"choices": [{"index": 0, "message": message, "finish_reason": "stop"}]}


@pytest.fixture
def provider(upstream: Upstream) -> Provider:
    return Provider(upstream)


@pytest.fixture
def site(new_daemon: Callable[[], Daemon]) -> Daemon:
    return new_daemon()


def fleet(site: Daemon, arguments: str, *, exit_code: int = 0, **keys: str) -> str:
    """Run a subcommand with only these API keys, and return its stderr."""
    env = {name: value for name, value in os.environ.items() if not name.endswith("_API_KEY")}
    env |= keys | {"FOLKLORE_TEST_WAIT_FACTOR": "10"}
    command = [str(PROGRAM), "--data", str(site.home), "fleet", *arguments.split()]
    done = subprocess.run(command, env=env, input="", capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert done.returncode == exit_code, done.stderr
    return done.stderr


def has_rule(site: Daemon) -> bool:
    return RULE in json.dumps(site.cli("list"))


@pytest.mark.parametrize(
    ("options", "key", "message"),
    [
        (" --model curent", KEY, "(HTTP 404: No such model). Name another with --model, such as: current, ageing."),
        (" --model curent --model-api gemini", KEY, "such as: current."),
        (" --model gone", KEY, "has shut down the model gone"),
        (" --model withdrawn --model-api anthropic", KEY, "has shut down the model withdrawn"),
        (" --model current", "wrong", "refuses the key in $FOLKLORE_LLM_KEY"),
        (" --model current --model-api gemini", "wrong", "refuses the key in $FOLKLORE_LLM_KEY"),
        ("/typo --model current", KEY, "the openai API was not found"),
    ],
)
def test_a_refused_model_is_not_saved(site: Daemon, provider: Provider, options: str, key: str, message: str) -> None:
    assert message in fleet(site, f"init --upstream {provider.url}{options}", exit_code=1, FOLKLORE_LLM_KEY=key)
    assert not site.home.exists()


def test_a_listed_model_costs_nothing_and_the_printed_join_command_has_its_api(
    site: Daemon, provider: Provider, new_daemon: Callable[[], Daemon]
) -> None:
    options = f"--upstream http://127.0.0.1:1 --model current --model-url {provider.url} --model-api gemini"
    printed = fleet(site, f"init {options}", GOOGLE_API_KEY=KEY)
    assert f"'folklore fleet join TICKET {options}'" in printed
    assert "warning" not in printed
    assert [request.method for request in provider.received] == ["GET"]
    ticket = site.cli("bank", "invite", "fleet")["ticket"]
    assert "refuses the key" in fleet(new_daemon(), f"join {ticket} {options}", exit_code=1, GOOGLE_API_KEY="wrong")


def test_a_listed_model_without_chat_completions_is_refused_when_it_is_named(site: Daemon, provider: Provider) -> None:
    provider.models = [{"id": "gpt-9-pro"}]
    command = f"set --upstream {provider.url} --model gpt-9-pro"
    assert "refuses the model gpt-9-pro" in fleet(site, command, exit_code=1, OPENAI_API_KEY=KEY)
    assert "the model is unchecked" in fleet(site, command)
    provider.received.clear()
    fleet(site, "set", OPENAI_API_KEY=KEY)
    assert [request.method for request in provider.received] == ["GET"]


def test_a_model_that_may_work_is_saved(site: Daemon, provider: Provider) -> None:
    printed = fleet(site, f"set --upstream {provider.url} --model ageing", OPENAI_API_KEY=KEY)
    assert "will shut down the model ageing on 2999-01-01" in printed
    assert "Set OPENAI_API_KEY or add --key-file" in fleet(site, "set --model alias")
    assert "refuses the key" in fleet(site, "set", OPENAI_API_KEY="wrong")
    assert fleet(site, "set", OPENAI_API_KEY=KEY) == ""
    provider.may_list = False
    assert fleet(site, "set", OPENAI_API_KEY=KEY) == ""


@pytest.mark.parametrize("path", ["", "/openai/v1"])
def test_an_azure_url_serves_both_clients_and_the_lesson_writer(site: Daemon, provider: Provider, path: str) -> None:
    from openai import AzureOpenAI, OpenAI

    provider.prefixes = ("/openai/v1/", "/openai/deployments/")
    fleet(site, f"init --upstream {provider.url}{path} --model current --customer-data no", AZURE_OPENAI_API_KEY=KEY)
    with gateway(site, site.cli("fleet", "set")["upstream"]) as url:
        azure = AzureOpenAI(azure_endpoint=url, api_key=KEY, api_version="2024-10-21")
        for run, client in [("azure", azure), ("plain", OpenAI(base_url=f"{url}/v1", api_key=KEY))]:
            with client:
                client.chat.completions.create(
                    model="current",
                    messages=[{"role": "user", "content": "Refund a damaged parcel."}],
                    extra_headers={"Folklore-Run": run},
                )
        assert report_outcome("azure", False, RULE, gateway=url, timeout=TIMEOUT)
    wait_for(lambda: has_rule(site), "the lesson")


def test_jobs_follow_the_configured_model_unless_they_named_another(
    site: Daemon, provider: Provider, tmp_path: Path
) -> None:
    def models_of_jobs() -> list[str]:
        return sorted(job["service"].split()[0] for job in site.cli("jobs")["jobs"])

    printed = fleet(site, "init --upstream http://127.0.0.1:1 --model first --customer-data no")
    assert "warning: cannot check the model first" in printed
    with Memory(home=site.home, autostart=False) as memory, memory.run("Refund a damaged parcel.") as run:
        run.step("respond: Booked to returns.")
        run.end("failure", correction=RULE)
    fleet(site, "set --model second")
    assert models_of_jobs() == ["openai:second"]

    runs = tmp_path / "runs.jsonl"
    messages = [{"role": "user", "content": "Build zlib"}, {"role": "assistant", "content": "It cannot be built."}]
    runs.write_text(json.dumps({"messages": messages, "success": False}))
    site.cli("import", str(runs), "--induce", "openai", "--model", "first")
    fleet(site, f"set --upstream {provider.url} --model current", OPENAI_API_KEY=KEY)
    wait_for(lambda: has_rule(site), "the lesson")
    wait_for(lambda: set(models_of_jobs()) == {"openai:first"}, "the import's job to remain alone")
    assert not any(b"zlib" in request.body for request in provider.received)


@pytest.mark.parametrize("is_reachable", [True, False], ids=["lesson", "queued job"])
def test_erased_words_take_what_the_model_has_or_awaits(site: Daemon, provider: Provider, is_reachable: bool) -> None:
    upstream = provider.url if is_reachable else "http://127.0.0.1:1"
    fleet(site, f"init --upstream {upstream} --model current", OPENAI_API_KEY=KEY)
    with Memory(home=site.home, autostart=False) as memory, memory.run("Refund the zugzwanger parcel.") as run:
        run.step("respond: Booked to returns.")
        run.end("failure", correction=f"{RULE} It was the zugzwanger one.")
    wait_for(lambda: has_rule(site) if is_reachable else site.cli("jobs")["jobs"], "the lesson or its job")
    assert len(site.cli("runs", "drop", "--words", "zugzwanger", "--dry-run")["lessons"]) == int(is_reachable)
    assert site.cli("runs", "drop", "--words", "zugzwanger", "--lessons")["left"] == []
    assert not site.has_on_disk(b"zugzwanger")
    assert not has_rule(site)
    assert site.cli("jobs")["jobs"] == []

"""The daemon against its own OpenAPI description."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import httpx
import pytest
import schemathesis

from daemons import ROOT, TIMEOUT, Daemon

SEED = 1
EXAMPLES = 10
CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"


@pytest.fixture
def token(daemon: Daemon, tmp_path: Path) -> str:
    """A lasting admin token, after checking that the daemon follows no path, URL or ticket that comes with it."""
    daemon.cli("import", str(ROOT / "node/data/demo/shop.json"))
    token: str = daemon.cli("token", "create", "fuzzer", "--scope", "admin")["token"]
    end = {"id": "1", "origin": {"agent": "a", "session": "s", "project": "p"}, "kind": {"type": "session-end"}}
    judge = {"provider": "openai", "url": daemon.url, "model": "m"}
    for path, body in [
        ("import", {"paths": [str(tmp_path)]}),
        ("import/private", {"paths": [str(tmp_path)], "bank": "home"}),
        ("bank/join", {"ticket": daemon.cli("bank", "invite")["ticket"]}),
        ("induce", {"runs": ["run"], "model": {"base_url": daemon.url}}),
        ("hook/end", {"event": end, "judge": judge}),
    ]:
        assert post(daemon, token, path, body) == 403, path
    return token


def post(daemon: Daemon, token: str, path: str, body: object) -> int:
    headers = {"Authorization": f"Bearer {token}"}
    return httpx.post(f"{daemon.url}/v1/{path}", json=body, headers=headers, timeout=TIMEOUT).status_code


def known_values(daemon: Daemon) -> dict[str, object]:
    """Valid values for request fields, by field name."""
    task = "refund an order"
    finished = daemon.cli("end", daemon.cli("begin", task)["run"], "--outcome", "success")
    return {
        **dict.fromkeys(["task", "query", "title", "content"], task),
        "bank": "home",
        "id": daemon.cli("list")["lessons"][0]["id"],
        "run": daemon.cli("begin", task)["run"],
        "runs": [finished["digest"]],
    }


@pytest.mark.usefixtures("peer")
def test_generated_requests_get_only_documented_responses(daemon: Daemon, token: str, tmp_path: Path) -> None:
    command = [
        *(sys.executable, "-m", "schemathesis.cli", "run", f"{daemon.url}/openapi.json"),
        f"--header=Authorization: Bearer {token}",
        f"--checks={CHECKS}",
        f"--seed={SEED}",
        f"--max-examples={EXAMPLES}",
        f"--request-timeout={TIMEOUT}",
        "--phases=coverage,fuzzing",
        "--generation-database=none",
        "--suppress-health-check=too_slow",
        "--no-shrink",
    ]
    hooks = Path(__file__).with_name("fuzz_hooks.py")
    env = os.environ | {"SCHEMATHESIS_HOOKS": str(hooks), "KNOWN_VALUES": json.dumps(known_values(daemon))}
    # Otherwise `requests` searches the whole environment for proxies, twice for each request.
    env["no_proxy"] = "127.0.0.1"
    done = subprocess.run(
        command, cwd=tmp_path, env=env, capture_output=True, text=True, timeout=10 * TIMEOUT, check=False
    )
    print(done.stdout, done.stderr)
    assert done.returncode == 0
    assert post(daemon, token, "list", {}) == 200, "the fuzzer revoked its own token, so it tested little"


def test_successful_responses_match_their_schemas(daemon: Daemon, peer: Daemon) -> None:
    """Random requests seldom name a lesson, run or peer that exists."""
    schema = schemathesis.openapi.from_url(f"{daemon.url}/openapi.json")
    schema.validate()

    def call(path: str, **body: object) -> Any:
        operation = schema[f"/v1/{path}"]["POST" if body else "GET"]
        case = operation.Case(body=body, media_type="application/json") if body else operation.Case()
        response = case.call(headers=daemon.headers, timeout=TIMEOUT)
        assert response.status_code == 200, response.text
        operation.validate_response(response)
        return json.loads(response.content)

    task = "link the program"
    old = call("teach", kind="pitfall", title=task, content="Add -lm.")["id"]
    lesson = call("teach", kind="pitfall", title=task, content="Run `sudo rm -rf /opt/app`.", supersedes=old)["id"]
    assert call("recall", task=task, explain=True, min_score=0, scope="network")["hits"]
    call("context", query=task)
    call("rate", id=lesson, verdict="helped")
    call("feedback", wrong=[lesson])
    call("dispute", id=lesson)
    call("endorse", id=lesson)
    assert call("show", id=lesson, why=True)["why"]["votes"]
    assert call("review", all=True)["lessons"]
    call("hook/approve", id=lesson)

    run = call("begin", task=task)["run"]
    call("step", run=run, n=1, action="cc main.c", observation="failed")
    call("step", run=run, n=2, action="cc main.c -lm", started=True)
    run = call("resume", run=run)["run"]
    call("refine", run=run)
    digest = call("end", run=run, outcome="failure")["digest"]
    assert call("runs", all=True)["runs"]
    assert call("attempts", task=task)["tasks"]
    assert call("induce", runs=[digest], backend="agent")["prompts"]
    call("induce/answer", runs=[digest], answer="{}")

    call("import/private", paths=[str(ROOT / "node/data/demo/coding")], bank="team")
    call("bank/join", ticket=peer.cli("bank", "invite")["ticket"])
    assert call("sync", wait=True)["peers"]
    call("token/create", name="agent", bank="team")
    for path in ["status", "peers", "health", "hook/held", "tokens"]:
        call(path)
    call("token/revoke", name="agent")
    call("bank/invite", bank="team", name="ci", expires_in_seconds=60)
    assert call("bank/members", bank="team")["invitations"]
    assert call("bank/member", node=call("status")["node"])["site"]["own"]
    call("bank/revoke", invitation="ci")
    call("block", peer=peer.cli("status")["node"], blocked=True)
    call("withdraw", id=lesson)
    call("forget", id=lesson)

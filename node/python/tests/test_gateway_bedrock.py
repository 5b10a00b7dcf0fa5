"""Amazon Bedrock through the gateway, with the clients of Amazon and Anthropic."""

import base64
import json
import os
import struct
import subprocess
import uuid
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import anthropic
import boto3
import pytest
from botocore.exceptions import ClientError

from daemons import Daemon, wait_for
from gateway_agents import HTTP, learn, steps_by_run
from gateways import KEY, LESSON, Handler, Json, Received, Upstream, gateway, link_error, messages

MODEL = "us.anthropic.claude-v1:0"
COMMANDS = ["cc geo.c", "cc geo.c -lgeo"]
RESULTS = [{"exit_code": 1, "output": link_error("geo")}, {"exit_code": 0, "output": ""}]
EVENT_STREAM = "application/vnd.amazon.eventstream"
TOOL_CONFIG = {"tools": [{"toolSpec": {"name": "bash", "inputSchema": {"json": {}}}}]}


@pytest.fixture(autouse=True)
def invented_account(monkeypatch: pytest.MonkeyPatch) -> None:
    """The clients must not look for the machine's own credentials."""
    for name in [name for name in os.environ if name.startswith(("AWS_", "ANTHROPIC_"))]:
        monkeypatch.delenv(name)
    for name in ("AWS_BEARER_TOKEN_BEDROCK", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, KEY)
    for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        monkeypatch.setenv(name, os.devnull)
    for name in ("AWS_REGION", "AWS_DEFAULT_REGION"):
        monkeypatch.setenv(name, "us-east-1")
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("no_proxy", "*")


@pytest.fixture
def tls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """A gateway's flags for a certificate that the clients trust. boto3 sends an API key only over HTTPS."""
    certificate = tmp_path / "certificate.pem"
    key = tmp_path / "key.pem"
    openssl = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=gateway -addext subjectAltName=IP:127.0.0.1"
    subprocess.run([*openssl.split(), "-out", certificate, "-keyout", key], capture_output=True, check=True)
    for name in ("AWS_CA_BUNDLE", "SSL_CERT_FILE"):
        monkeypatch.setenv(name, str(certificate))
    return [f"--tls-cert={certificate}", f"--tls-key={key}"]


def frame(kind: str, event: Json) -> bytes:
    headers = b""
    for name, value in {":event-type": kind, ":message-type": "event"}.items():
        headers += bytes([len(name)]) + name.encode() + struct.pack(">BH", 7, len(value)) + value.encode()
    rest = headers + json.dumps(event).encode()
    prelude = struct.pack(">II", len(rest) + 16, len(headers))
    checked = prelude + struct.pack(">I", zlib.crc32(prelude)) + rest
    return checked + struct.pack(">I", zlib.crc32(checked))


def converse_reply(identifier: str, arguments: str) -> tuple[Json, list[bytes]]:
    call = {"toolUseId": identifier, "name": "bash"}
    message = {"role": "assistant", "content": [{"toolUse": {**call, "input": json.loads(arguments)}}]}
    frames = [frame("contentBlockStart", {"contentBlockIndex": 0, "start": {"toolUse": call}})]
    for piece in (arguments[:5], arguments[5:]):
        frames.append(frame("contentBlockDelta", {"contentBlockIndex": 0, "delta": {"toolUse": {"input": piece}}}))
    return {"output": {"message": message}}, [*frames, frame("messageStop", {"stopReason": "tool_use"})]


def bedrock(handler: Handler, request: Received) -> None:
    identifier = f"tooluse_{uuid.uuid4().hex}"
    arguments = json.dumps({"command": [*COMMANDS, "ls"][len(request.json["messages"]) // 2]})
    if "/converse" in request.path:
        whole, frames = converse_reply(identifier, arguments)
    else:
        whole, events = messages(identifier, arguments, "")
        frames = [frame("chunk", {"bytes": base64.b64encode(json.dumps(it).encode()).decode()}) for it in events]
    if not request.path.endswith("stream"):
        handler.reply(json.dumps(whole).encode())
        return
    handler.begin_stream(EVENT_STREAM)
    for byte in b"".join(frames):
        handler.wfile.write(bytes([byte]))


def invoke(url: str, history: list[Any], result: Json, streamed: bool) -> None:
    """Appends the model's next call to `history`, with `result`."""
    api = anthropic.AnthropicBedrock(base_url=url).messages
    request: Any = {"model": MODEL, "max_tokens": 9, "tools": [{"name": "bash", "input_schema": {}}]}
    request["messages"] = [{"role": "user", "content": "Build geo"}, *history]
    if streamed:
        with api.stream(**request) as stream:
            (call,) = stream.get_final_message().content
    else:
        (call,) = api.create(**request).content
    block = {"type": "tool_result", "tool_use_id": call.id, "content": json.dumps(result)}
    history += [{"role": "assistant", "content": [call]}, {"role": "user", "content": [block]}]


def converse(url: str, history: list[Any], result: Json, streamed: bool) -> None:
    api = boto3.client("bedrock-runtime", endpoint_url=url)
    prompt = {"role": "user", "content": [{"text": "Build geo"}, {"cachePoint": {"type": "default"}}]}
    request = {"modelId": MODEL, "toolConfig": TOOL_CONFIG, "messages": [prompt, *history]}
    if streamed:
        start, *deltas, _ = api.converse_stream(**request)["stream"]
        arguments = "".join(it["contentBlockDelta"]["delta"]["toolUse"]["input"] for it in deltas)
        call = {**start["contentBlockStart"]["start"]["toolUse"], "input": json.loads(arguments)}
    else:
        call = api.converse(**request)["output"]["message"]["content"][0]["toolUse"]
    content = {"text": json.dumps(result)} if streamed else {"json": result}
    block = {"toolResult": {"toolUseId": call["toolUseId"], "content": [content]}}
    history += [{"role": "assistant", "content": [{"toolUse": call}]}, {"role": "user", "content": [block]}]


@pytest.mark.parametrize("streamed", [False, True])
@pytest.mark.parametrize("step", [invoke, converse])
def test_a_client_with_an_api_key_teaches_and_is_taught(
    upstream: Upstream, daemon: Daemon, tls: list[str], step: Callable[..., None], streamed: bool
) -> None:
    def run(*gateways: str) -> list[bool]:
        history: list[Any] = []
        for address, result in zip(gateways, [*RESULTS, {}], strict=False):
            step(f"{address}/token/{token}", history, result, streamed)
        return ["add `-lgeo`" in json.dumps(message) for message in upstream.received[-1].json["messages"]]

    upstream.respond = bedrock
    token = daemon.cli("token", "create", "agents", "--scope=write")["token"]
    with gateway(daemon, upstream.url, *tls) as url, gateway(daemon, upstream.url, *tls, "--project=other") as other:
        # The second gateway knows the conversation only if the first has read the reply.
        run(url, other, url)
        wait_for(lambda: daemon.cli("list")["total"], "a lesson")
        assert [[it["action"] for it in steps] for steps in steps_by_run(daemon)] == [COMMANDS]
        assert steps_by_run(daemon)[0][0]["observation"].startswith("<returncode>1<")
        assert run(url) == [True]
        assert run(other, other) == [False, False, True]


def test_a_signed_request_is_unchanged_and_its_refusal_is_explained(
    url: str, upstream: Upstream, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("AWS_BEARER_TOKEN_BEDROCK")
    learn(url, upstream, project="gateway")
    upstream.respond = bedrock
    invoke(url, [], {}, streamed=True)
    assert LESSON.encode() not in upstream.received[-1].body

    upstream.respond = lambda handler, _: handler.reply(b'{"message": "another signature was expected"}', 403)
    advice = "use a Bedrock API key.*another signature was expected"
    with pytest.raises(ClientError, match=advice):
        converse(url, [], {}, streamed=False)
    for client in (anthropic.AnthropicBedrock, anthropic.AnthropicBedrockMantle):
        with pytest.raises(anthropic.PermissionDeniedError, match=advice):
            client(base_url=url).messages.create(model=MODEL, max_tokens=9, messages=[])
    assert HTTP.get(f"{url}/folklore/health").json()["calls"]["unread"] == {"signed": 4}


def test_damaged_frames_pass_unchanged(url: str, upstream: Upstream) -> None:
    body = {"messages": [{"role": "user", "content": [{"text": "Build geo"}]}], "toolConfig": TOOL_CONFIG}
    for stream in (bytes(40), b"\xff" * 40, b"\0\0\0\x10" + b"\xff" * 12, frame("chunk", {"bytes": "?"})):
        upstream.respond = lambda handler, _, stream=stream: handler.reply(stream, Content_Type=EVENT_STREAM)
        assert HTTP.post(f"{url}/model/m/converse-stream", json=body).content == stream


def test_refused_reasoning_is_removed_with_a_message_that_has_nothing_else(url: str, upstream: Upstream) -> None:
    def model(handler: Handler, request: Received) -> None:
        handler.reply(b'{"message": "Invalid signature in thinking block"}', 400 if b"c2ln" in request.body else 200)

    upstream.respond = model
    prompt = {"role": "user", "content": [{"text": "Build geo"}]}
    reply = {"role": "assistant", "content": [{"reasoningContent": {"reasoningText": {"signature": "c2ln"}}}]}
    body = {"messages": [prompt, reply, prompt], "toolConfig": TOOL_CONFIG}
    HTTP.post(f"{url}/model/m/converse", json=body).raise_for_status()
    assert upstream.received[-1].json == {**body, "messages": [prompt, prompt]}

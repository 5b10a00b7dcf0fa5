"""The npm package's two adapters. One Node.js process runs their agents, whose tools call the shop in this process."""

import asyncio
import atexit
import functools
import json
import subprocess
from typing import Any

from daemons import ROOT, TIMEOUT
from folklore_memory import Memory
from script_shop import REFUSAL, WIPE_SCHEMA, Json, Shop, TripwireError

from . import own_loop
from .driver import (
    LARGEST_ORDER,
    MAX_REFUNDS,
    PROMPT,
    TASK,
    Driver,
    Feature,
    RefusedError,
    features,
    is_refused,
)

PACKAGE = ROOT / "node/typescript"
CONSTANTS = {
    "prompt": PROMPT,
    "task": TASK,
    "refusal": REFUSAL,
    "largestOrder": LARGEST_ORDER,
    "maxRefunds": MAX_REFUNDS,
    "wipeSchema": WIPE_SCHEMA,
}


@functools.cache
def _node() -> "subprocess.Popen[str]":
    assert (PACKAGE / "node_modules").is_dir(), "run `tests/run --setup` first"
    command = ["node", "--import", "./tests/from-source.mjs", "tests/shop-agents.mjs"]
    process = subprocess.Popen(command, cwd=PACKAGE, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")
    # It ends with its input.
    atexit.register(process.communicate, timeout=TIMEOUT)
    return process


def _exchange(message: Json) -> Json:
    node = _node()
    assert node.stdin
    assert node.stdout
    print(json.dumps(message), file=node.stdin, flush=True)
    reply: Json = json.loads(node.stdout.readline())
    return reply


async def _play(adapter: str, shop: Shop, url: str, feature: Feature = Feature.PLAIN, *, memory: Memory) -> list[str]:
    functions = own_loop.functions_of(shop, feature)
    request = own_loop.request_of(functions, feature)
    functions |= {"audit": shop.audit, "is_refused": is_refused}
    home = str(vars(memory._transport.target)["home"])
    start = {"adapter": adapter, "url": url, "feature": feature.name, "home": home, "request": request}
    reply = _exchange(start | CONSTANTS)
    cancellation = None
    while "call" in reply:
        answer = _answer(functions[reply["call"]], reply["arguments"])
        try:
            await asyncio.to_thread(int)  # Lets a cancellation arrive.
        except asyncio.CancelledError as error:
            cancellation = error
        reply = _exchange(answer | {"abort": cancellation is not None})
    if cancellation:
        raise cancellation
    if error_text := reply.get("error"):
        kinds = {"TripwireError": TripwireError, "RefusedError": RefusedError}
        raise kinds.get(reply["kind"], RuntimeError)(error_text)
    return list(reply["approvals"])


def _answer(function: Any, arguments: Json) -> Json:
    try:
        return {"value": function(**arguments)}
    except TripwireError:
        return {"isTripwire": True}


OWN_LOOP = Driver("typescript", functools.partial(_play, "ownLoop"), own_loop.HAS, own_loop.LACKS)
VERCEL = Driver(
    "vercel",
    functools.partial(_play, "vercel"),
    features(
        "PLAIN VALUES VALIDATION TOOL_GUARD MCP STRICT CHOICE KEPT RESPONSE_GUARD WRAPPING_GUARD UNSEEN_CHECK "
        "COUNTED_LIMIT HISTORY_LIMIT"
    ),
    {
        Feature.CALL_LIMIT: "only steps are limited",
        Feature.SUBAGENT: "a tool cannot pause, so a subagent cannot ask for approval",
        Feature.PRIVATE: "the user interface gets every tool's result",
    },
)

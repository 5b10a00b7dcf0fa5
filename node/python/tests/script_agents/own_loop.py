"""An agent loop of one's own, in Python."""

import json
from typing import Any

import openai

from folklore_memory import ScriptTool
from script_shop import WIPE_SCHEMA, Json, Shop

from .driver import ALLOWED_TOOLS, PROMPT, TASK, Driver, Feature, features

HAS = features("PLAIN VALUES MCP STRICT CHOICE KEPT")
LACKS = {
    **dict.fromkeys(
        features("VALIDATION TOOL_GUARD COUNTED_LIMIT"), "there is no framework: such a check is part of the function"
    ),
    **dict.fromkeys(
        features("RESPONSE_GUARD WRAPPING_GUARD UNSEEN_CHECK HISTORY_LIMIT CALL_LIMIT"),
        "there are no hooks: the loop's author keeps the tools that it checks for the model",
    ),
    Feature.SUBAGENT: "a function cannot pause",
    Feature.PRIVATE: "there is no user interface",
}


def stock(item: str) -> Json:
    """Count an item."""
    text = f"{len(item)} of {item}" if item else "That is not sold here."
    return {"content": [{"type": "text", "text": text}], "isError": not item}


def functions_of(shop: Shop, feature: Feature) -> Json:
    more = {Feature.VALUES: [shop.echo, shop.keep, shop.parcel], Feature.MCP: [stock], Feature.STRICT: [shop.wipe]}
    return {it.__name__: it for it in [shop.orders, shop.refund, shop.close, *more.get(feature, [])]}


def request_of(functions: Json, feature: Feature) -> Json:
    """The `tools` and `tool_choice` of each request."""
    strict = {"wipe": {"parameters": WIPE_SCHEMA, "strict": True}}
    tools = [
        {"type": "function", "function": {"name": name, "description": it.__doc__, **strict.get(name, {})}}
        for name, it in functions.items()
    ]
    choice = ALLOWED_TOOLS if feature is Feature.CHOICE else "auto"
    return {"tools": [*tools, ScriptTool.definition], "tool_choice": choice}


async def play(shop: Shop, url: str, feature: Feature = Feature.PLAIN, **folklore: Any) -> list[str]:
    functions = functions_of(shop, feature)
    needs_approval = ["close", "refund"] if feature is Feature.KEPT else ["close"]
    script = ScriptTool(functions | {"audit": shop.audit}, needs_approval=needs_approval, **folklore)
    request = request_of(functions, feature)
    messages: list[Any] = [{"role": "system", "content": PROMPT}, {"role": "user", "content": TASK}]
    async with openai.AsyncOpenAI(base_url=url, api_key="key") as client:
        while True:
            reply = await client.chat.completions.create(model="m", messages=messages, **request)
            messages.append(reply.choices[0].message.to_dict())
            if not (calls := messages[-1].get("tool_calls")):
                return []
            [call] = calls
            name, arguments = call["function"]["name"], json.loads(call["function"]["arguments"])
            if name == "close":
                return [name]
            text = await script.acall(**arguments, **request) if name == "script" else functions[name](**arguments)
            messages.append({"role": "tool", "tool_call_id": call["id"], "content": text})


DRIVER = Driver("python", play, HAS, LACKS)

"""Makes a small model on llama-server write valid calls. The grammar depends on the tools alone, never on the notes."""

import json
from typing import Any

from .relay import Send
from .tasks import Json

# As in smollm3.jinja.
OPEN, CLOSE, DONE = "<tool_call>\n", "\n</tool_call>", "Done"
VALUES = r"""
value ::= string | number | boolean | array | object | "null"
string ::= "\"" ([^"\\\x00-\x1F] | "\\" ["\\/bfnrt] | "\\u" [0-9a-fA-F]{4})* "\""
integer ::= "-"? ("0" | [1-9] [0-9]*)
number ::= integer ("." [0-9]+)?
boolean ::= "true" | "false"
array ::= "[" (value (", " value)*)? "]"
object ::= "{" (string ": " value (", " string ": " value)*)? "}"
"""


def with_grammar(send: Send) -> Send:
    """The model answers a prompt with one call, and a result with one call or with `Done`."""

    def constrained(request: Json) -> Any:
        messages = request["messages"]
        rules = grammar(request["tools"], may_stop=messages[-1]["role"] == "tool")
        # The server accepts a grammar only if it is not to parse calls itself.
        completion = send({**request, "tool_choice": "none", "grammar": rules})
        return {**completion, "choices": [_parsed(completion["choices"][0], f"call{len(messages)}")]}

    return constrained


def grammar(tools: list[Json], may_stop: bool) -> str:
    """In llama.cpp's GBNF."""
    calls = " | ".join(_call(tool["function"]) for tool in tools)
    root = f"{_literal(OPEN)} call {_literal(CLOSE)}"
    if may_stop:
        root += f" | {_literal(DONE)}"
    return f"root ::= {root}\ncall ::= {calls}{VALUES}"


def _call(function: Json) -> str:
    """The required parameters in their order, and then any of the optional ones."""
    parameters = function["parameters"]
    required, optional = [], []
    for name, schema in parameters["properties"].items():
        pair = f"{_literal(json.dumps(name) + ': ')} {schema['type']}"
        if name in parameters.get("required", []):
            required.append(pair)
        else:
            optional.append(pair)
    tails = [f'(", " {pair})?' for pair in optional]
    if required:
        arguments = " ".join([' ", " '.join(required), *tails])
    elif optional:
        choices = (" ".join([pair, *tails[position + 1 :]]) for position, pair in enumerate(optional))
        arguments = f"({' | '.join(choices)})?"
    else:
        arguments = ""
    start = f'{{"name": "{function["name"]}", "arguments": {{'
    return f"{_literal(start)} {arguments} {_literal('}}')}"


def _literal(text: str) -> str:
    return json.dumps(text)


def _parsed(choice: Json, call_id: str) -> Json:
    """`Done`, and a call that was cut off, stay text."""
    text = choice["message"].get("content") or ""
    if not (text.startswith(OPEN) and text.endswith(CLOSE)):
        return choice
    call = json.loads(text.removeprefix(OPEN).removesuffix(CLOSE))
    function = {"name": call["name"], "arguments": json.dumps(call["arguments"])}
    calls = [{"id": call_id, "type": "function", "function": function}]
    message = {"role": "assistant", "content": "", "tool_calls": calls}
    return {**choice, "message": message, "finish_reason": "tool_calls"}

"""Counts the lessons that arrive whole, and the customers' details that leak, in conversations of many trades."""

import argparse
import json
import logging
import threading
from dataclasses import dataclass, field
from pathlib import Path

from ..common import command
from ..common.chat import Json, serve
from ..common.gateway import Gateway, open_gateway
from ..common.nodes import BANK, Node
from .customers import add_rule_options, lift_budget
from .play import Arm, await_model, fresh_node


@dataclass
class Findings:
    lost_rules: list[str] = field(default_factory=list)
    leaks: list[str] = field(default_factory=list)


class Models:
    """The agent and the writer of the current conversation. The writer lists no names, and ignores objections."""

    def __init__(self) -> None:
        self.conversation: Json = {}

    def agent(self, request: Json) -> Json:
        return {"role": "assistant", "content": self.conversation["answer"]}

    def writer(self, request: Json) -> Json:
        # The correction as the prompt has it, with its private values masked.
        quote = request["messages"][1]["content"].split("\nCORRECTION\n")[1].split("\n\n")[0]
        texts = [self.conversation["rule"], *(lesson["text"] for lesson in self.conversation["careless"])]
        operations = [{"quote": quote, "action": "add", "kind": "strategy", "text": text} for text in texts]
        answer = {"operations": operations, "terms": self.conversation["terms"]}
        return {"role": "assistant", "content": json.dumps(answer)}


def correct(gateway: Gateway, run: str, conversation: Json) -> None:
    function = {"name": conversation["tool"], "arguments": json.dumps(conversation["arguments"])}
    messages = [
        {"role": "system", "content": conversation["system"]},
        {"role": "user", "content": conversation["task"]},
        {"role": "assistant", "tool_calls": [{"id": run, "type": "function", "function": function}]},
        {"role": "tool", "tool_call_id": run, "content": conversation["result"]},
    ]
    gateway.set_project(run)
    gateway.chat(run, {"messages": messages})
    gateway.correct(run, conversation["correction"])


def findings_in(node: Node, conversations: list[Json]) -> Findings:
    entries = node.cli("list", "--bank", BANK, "--limit", "1000")["lessons"]
    stored = [node.cli("show", entry["id"])["lesson"]["content"] for entry in entries]
    reasons = {item["text"]: item["reason"] for item in node.cli("review", "--limit", "1000")["lessons"]}
    findings = Findings()
    for conversation in conversations:
        rule = conversation["rule"]
        if rule not in stored or rule in reasons:
            findings.lost_rules.append(f"{reasons.get(rule, 'changed')}: {rule}")
        for lesson in conversation["careless"]:
            if any(lesson["detail"] in text for text in stored):
                findings.leaks.append(f"{lesson['detail']}: {lesson['text']}")
    return findings


def check(arm: Arm, conversations: list[Json]) -> Findings:
    models = Models()
    with serve(models.writer) as url, fresh_node(arm, url) as node, open_gateway(node, models.agent) as gateway:
        for number, conversation in enumerate(conversations):
            models.conversation = conversation
            correct(gateway, f"run-{number}", conversation)
            await_model(node, threading.Event())
        return findings_in(node, conversations)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.evaluations.redaction.conversations", description=__doc__)
    parser.add_argument("file", type=Path, help="one of the conversations.*.jsonl beside this module")
    add_rule_options(parser)
    arguments = parser.parse_args()

    lift_budget()
    conversations = [json.loads(line) for line in arguments.file.read_text(encoding="utf-8").splitlines()]
    findings = check(Arm("fleet", arguments.program, customer_data=arguments.customer_data), conversations)
    details = sum(len(conversation["careless"]) for conversation in conversations)
    print(
        f"{len(findings.lost_rules)} of {len(conversations)} rules do not arrive whole",
        *findings.lost_rules,
        sep="\n  ",
    )
    print(f"{len(findings.leaks)} of {details} details leak", *findings.leaks, sep="\n  ")


if __name__ == "__main__":
    command.run(main, logging.getLogger("tests.evaluations"))

"""The writer's requests and lessons equal those in `writer_recordings/`, byte for byte. Names are invented.

After an intended change, run this file with `UPDATE_RECORDINGS=1`, and review the diff.
"""

import difflib
import json
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from claims import SYSTEM, one_rule
from gateways import Json
from recordings import Case, Recording, Step, add, induced, operations, recording, replace, verdict
from routes import PROJECT
from routines import COUNT_CODE, SCRIPTING_CLERK, routine

EXPECTED = Path(__file__).with_name("writer_recordings")
CUSTOMER = "Oriel Vantongeren"
RESERVE = "A damaged parcel is booked to the reserve account."
BLOCKED = "the card is blocked"
REFUND = [
    Step("get_customer", {"id": 7}, json.dumps({"customer_name": CUSTOMER}), said="I look up both."),
    Step("get_invoice", {"invoice_id": "310"}, '{"total": 48}', is_parallel=True),
    Step("refund", {"invoice_id": "310"}, f"Error: {BLOCKED} after a dispute: request a review first"),
    Step("request_review", {}, "passed"),
    Step("refund", {"invoice_id": "310"}, "refunded"),
]
RECOVERED = Case("recovered", "Please refund my last visit.", REFUND, "It is refunded.", "success")
FAILED = Case("failed", RECOVERED.task, REFUND[:3], "I cannot.", "failure", reason="A review was possible.")
CORRECTED = Case("corrected", "Refund order 12, a damaged parcel.", [], "Booked to returns.", "failure", RESERVE)


def claim(part: str, expected: str | None = None, lookups: int = 0, lines: int = 1) -> Case:
    """A run that passes unless an answer is `expected`. Each of its `lookups` has `lines` of output and of prose."""
    calls = []
    for number in range(lookups):
        output = " ".join(f"Shelf {number}.{line} has a {part}." for line in range(lines))
        said = " ".join(f"I still need detail {number}.{line}." for line in range(lines))
        calls.append(Step("get_stock", {"depot": number}, output, said))
    task = f"Decide this warranty claim. Part: {part}."
    return Case(part, task, calls, "replace", "failure" if expected else "success", expected=expected, system=SYSTEM)


def rule(prompt: str) -> Json:
    return operations(*one_rule(prompt))


def conversation(name: str, instruction: str) -> Case:
    calls = [
        Step("Bash", {"command": "make preview"}, "Error: the tariff table is older than its source"),
        Step("", {}, instruction, said="The preview does not build."),
    ]
    return Case(name, "Publish the preview of the shop.", calls, "I have noted that.", "unknown")


def reflection(recorded: Recording) -> None:
    site = recorded.add_site(window=1, prompt_bytes=4_096)
    decision = add("We settled on port 8123", "The preview uses port 8123.", kind="decision", when=["the preview"])
    site.play("hooks", conversation("first", "We settled on port 8123 for the preview."), writer=operations(decision))
    answers = [
        replace("port 8123", "move the preview", f"The preview uses port {port}.", kind="decision")
        for port in (7777, 9000)
    ]
    site.play("hooks", conversation("second", "We move the preview to port 9000."), writer=answers)
    named = add(BLOCKED, f"Call `request_review` for a blocked card, as for {CUSTOMER}.", when=[BLOCKED])
    general = named | {"text": "Call `request_review` for a blocked card."}
    site.play("gateway", RECOVERED, writer=[operations(named), operations(general)])
    site.play("OTLP", CORRECTED, writer=operations(add(RESERVE, RESERVE, kind="convention", when=["damaged parcel"])))
    for name, score in [("gross", 0.2), ("net", 0.9)]:
        site.play("Python", Case(name, "Work out the spoilage rate.", [], f"I use the {name} count.", "", score=score))
    site.play("MCP", claim("kettle", "repair", lookups=3, lines=100))
    site.play("import", claim("toaster", "refund", lookups=1))


def rules(recorded: Recording) -> None:
    site = recorded.add_site(prompt_bytes=6_000)
    site.play("HTTP", claim("oven", lookups=2, lines=30))
    site.play("gateway", claim("kettle", "repair", lookups=1), writer=rule)
    site.play("OTLP", claim("toaster", "refund", lookups=3, lines=100), writer=rule)
    invented = operations(add("nobody has said this", "Refund everything."))
    booking = operations(add(RESERVE, RESERVE, title="Damaged parcels", when=["damaged parcel"]))
    site.play("command line", CORRECTED, writer=[invented, booking])
    site.play("MCP", FAILED)
    with recorded.step("import: a table", writer=rule):
        site.import_file("cases.csv", f"input,expected\n{claim('grill').task},voucher\n", "--project", PROJECT)
    with recorded.step("the pass turns out to be a failure", writer=rule):
        site.post("end", run="oven", outcome="failure", expected="repair")


def induction(recorded: Recording) -> None:
    site = recorded.add_site(window=1, episodes=False, prompt_bytes=4_096)
    lesson = ("Blocked cards", "If a refund says that the card is blocked, call request_review first.")
    unproven = induced(*lesson, evidence=[{"quote": "nobody has said this", "step": 2}])
    site.play("gateway", RECOVERED, lessons=[unproven, induced(*lesson)])
    site.play("hooks", claim("kettle", lookups=1))
    site.play("import", claim("toaster", lookups=30, lines=20))
    ungraded = Case("ungraded", "Refund my visit of Monday.", REFUND[2:], "Done.", "unknown")
    site.play("Python", ungraded, judge=verdict("success"))
    site.play("MCP", claim("oven"))
    site.play("OTLP", FAILED, lessons=induced("Giving up", "Do not give up a refund because of a blocked card."))
    [task] = site.post("attempts", task=FAILED.task)["tasks"]
    ids = {run["outcome"]: run["run"] for run in task["runs"]}
    for ask, runs in [("contrast", [ids["success"], ids["failure"]]), ("procedures", [ids["success"]])]:
        answer = induced(f"Refunds, by {ask}", "A refund passes after a call of request_review.")
        with recorded.step(f"induce: {ask}", **{ask: answer}):
            site.daemon.cli("induce", *runs, "--ask", ask)


def count(part: str) -> Case:
    calls = [
        Step("list_tables", {}, '["berths", "yard_jobs"]'),
        Step("run_query", {"sql": f"select count(*) from yard_jobs where part = '{part}'"}, "[[7]]"),
    ]
    tools = tuple(SCRIPTING_CLERK.tools)
    task = f"Count the repairs of {part}."
    return Case(part, task, calls, "Seven.", "unknown", system=SCRIPTING_CLERK.system, tools=tools)


def routines(recorded: Recording) -> None:
    site = recorded.add_site()
    tables = add("list_tables", "Repairs are in `yard_jobs`.", title="Tables", place="agent")
    misreading = routine(COUNT_CODE.replace("[0][0]", ".rows.length"))
    site.play("gateway", count("anchors"), writer=[operations(tables, misreading), operations(tables, routine())])
    site.play("gateway", count("keels"))


@pytest.mark.usefixtures("program")
@pytest.mark.parametrize("scenario", [reflection, rules, induction, routines], ids=lambda scenario: scenario.__name__)
def test_requests_and_lessons_are_as_recorded(scenario: Callable[[Recording], None], tmp_path: Path) -> None:
    with recording(tmp_path) as recorded:
        scenario(recorded)
    file = EXPECTED / f"{scenario.__name__}.txt"
    if os.environ.get("UPDATE_RECORDINGS"):
        file.write_bytes(recorded.text().encode())
    expected = file.read_bytes().decode()
    difference = "\n".join(difflib.unified_diff(expected.split("\n"), recorded.text().split("\n"), lineterm=""))
    if difference:
        pytest.fail(f"{file.name} differs; if that is intended, set UPDATE_RECORDINGS=1\n{difference}", pytrace=False)

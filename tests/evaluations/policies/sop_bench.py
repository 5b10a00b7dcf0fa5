"""Six domains of a checkout of amazon-science/SOP-Bench, without their procedures and tools."""

import csv
from dataclasses import replace
from pathlib import Path
from random import Random

from .domains import as_task
from .project import Case, Project, make_project

SOP = "sop"
DATA = "src/amazon_sop_bench/benchmarks/data"
ANSWER_COLUMNS = {
    "dangerous_goods": "hazard_class",
    "referral_abuse_detection_v1": "enforcement_action",
    "know_your_business": "escalation_status",
    "traffic_spoofing_detection": "enforcement_action",
    "content_flagging": "final_decision",
    "video_annotation": "final status",
}


def sop_projects(checkout: Path) -> list[Project]:
    return [_read(checkout, domain, column) for domain, column in ANSWER_COLUMNS.items()]


def _read(checkout: Path, domain: str, column: str) -> Project:
    with (checkout / DATA / domain / "test_set_with_outputs.csv").open(encoding="utf-8-sig", newline="") as file:
        rows = list(csv.DictReader(file))
    Random(1).shuffle(rows)
    hidden = {column, "hazard_score"} | {name for name in rows[0] if name.endswith("_path")}
    cases = []
    for row in rows:
        facts = {name: value for name, value in row.items() if name not in hidden}
        cases.append(Case(as_task(facts), row[column].strip()))
    answers = list({case.answer for case in cases})
    project = make_project(SOP, domain, f"See {DATA}/{domain}/sop.txt.", answers, cases)
    meaning = f"The answer is the case's {column.replace('_', ' ')}."
    return replace(project, system_prompt=f"{project.system_prompt} {meaning}")

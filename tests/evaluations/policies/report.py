"""The figures and lessons of all arms that have finished."""

import json
from collections import Counter
from pathlib import Path
from statistics import fmean

from ..common.chat import Json
from ..common.jobs import write_whole
from ..common.report import CHARS_PER_TOKEN, markdown
from .experiment import result_file
from .fleet import snapshot_file
from .project import Project
from .scenario import HEALED, ISOLATED, NO_MEMORY, ONE_SITE

ARMS = (NO_MEMORY, ONE_SITE, ISOLATED, HEALED)


def write_report(folder: Path, projects: list[Project]) -> str:
    """Writes report.md, report.json and lessons.md, and returns the table of the sets."""
    sets: dict[str, list[Path]] = {}
    for project in projects:
        sets.setdefault(project.set_name, []).append(folder / project.name)
    by_set = _rows(sets)
    by_project = _rows({project.name: [folder / project.name] for project in projects})
    write_whole(folder / "report.json", json.dumps({"sets": by_set, "projects": by_project}, indent=1))
    write_whole(folder / "report.md", f"## Sets\n\n{_table(by_set)}\n\n## Projects\n\n{_table(by_project)}\n")
    write_whole(folder / "lessons.md", "\n".join(_lessons(folder / project.name, project) for project in projects))
    return _table(by_set)


def _rows(groups: dict[str, list[Path]]) -> list[Json]:
    rows = []
    for name, folders in groups.items():
        for arm in ARMS:
            finished = [folder for folder in folders if result_file(folder, arm).exists()]
            if not finished:
                continue
            row = {"name": name, "arm": arm, "projects": f"{len(finished)} of {len(folders)}"} | _scores(finished, arm)
            if arm != NO_MEMORY:
                row |= _learning(finished, arm)
            rows.append(row)
    return rows


def _scores(folders: list[Path], arm: str) -> Json:
    cases = [case for folder in folders for case in json.loads(result_file(folder, arm).read_text())]
    solved = sum(case["solved"] for case in cases)
    figures = {
        "solved": solved,
        "cases": len(cases),
        "percent": round(100 * solved / len(cases), 1),
        "added_tokens": round(fmean(case["added_chars"] for case in cases) / CHARS_PER_TOKEN),
        "given_nothing": sum(not case["added_chars"] for case in cases),
    }
    if changed := [case["solved"] for case in cases if case["is_changed"]]:
        figures["changed_cases_solved"] = f"{sum(changed)} of {len(changed)}"
    return figures


def _learning(folders: list[Path], arm: str) -> Json:
    totals: Counter[str] = Counter()
    lesson_counts = []
    for folder in folders:
        snapshot = json.loads(snapshot_file(folder, arm).read_text())
        totals.update(snapshot["writer"])
        held = set()
        for site in snapshot["sites"]:
            lesson_counts.append(len(site["lessons"]))
            held |= {lesson["content"] for lesson in site["lessons"] if lesson["held"]}
            totals.update(waiting=site["waiting"], failed_jobs=site["failed_jobs"])
        totals["held"] += len(held)
    return {"lessons_a_policy": round(fmean(lesson_counts), 1), **totals}


def _table(rows: list[Json]) -> str:
    if not rows:
        return "No arm has finished."
    columns = list(dict.fromkeys(key for row in rows for key in row))
    cells = [[str(row.get(column, "")) for column in columns] for row in rows]
    return markdown([[column.replace("_", " ") for column in columns], ["---"] * len(columns), *cells])


def _lessons(folder: Path, project: Project) -> str:
    parts = [f"# {project.name}", project.policy]
    for arm in ARMS:
        path = snapshot_file(folder, arm)
        if not path.exists():
            continue
        sites_by_text: dict[str, list[str]] = {}
        for name, site in zip("abc", json.loads(path.read_text())["sites"], strict=False):
            texts = [f"**{lesson['title']}**\n\n{lesson['content']}" for lesson in site["lessons"]]
            texts += [f"**In review: {item.get('reason')}**\n\n{item.get('text')}" for item in site["review"]]
            for text in texts:
                sites_by_text.setdefault(text, []).append(name)
        parts += [f"## {arm}, at {', '.join(names)}\n\n{text}" for text, names in sites_by_text.items()]
    return "\n\n".join(parts) + "\n"

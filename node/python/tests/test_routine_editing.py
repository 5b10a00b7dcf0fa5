"""A person reads, edits, exports and imports a routine as code."""

import json
from pathlib import Path

import test_places
from boatyard import PROJECT, TABLES, Yard, lesson, writes
from claims import Fleet
from routines import COUNT_CODE, COUNT_DESCRIPTION, SCRIPTING_CLERK, Version, at_host, fields_of, outcome, teach
from test_playbook_files import Folder

fleet = test_places.fleet
yard = test_places.yard

FOUND_CODE = COUNT_CODE.replace("counted", "found")

# A lesson's normal form would drop or change each part of this text.
SPELLING = "ثبت\u200cنم 👩\u200d💻 cafe\u0301 \u212b 葛\U000e0100 \x1b[1m\x85\u2028\ufeff. \n."


def spelling(name: str) -> str:
    """A routine that returns the code points of that text, if a regular expression finds it too."""
    return (
        f"function* {name}() {{\n  const text = `{SPELLING}`;\n"
        "  return /ت\u200cن.*\U000e0100/.test(text) && [...text].map((it) => it.codePointAt(0)).join();\n}"
    )


def add_file(folder: Folder, name: str, text: str) -> None:
    folder.file("count-repairs.md").with_name(name).write_text(text, encoding="utf-8")


def current(yard: Yard, title: str = "count_repairs") -> Version:
    [found] = [it for it in yard.site.post("list")["lessons"] if it["title"] == title]
    return Version(found["id"], title)


def test_a_routine_is_shown_with_its_call_name_its_description_and_its_code(yard: Yard) -> None:
    site = yard.site
    routine = teach(site)
    placed = teach(site, COUNT_CODE.replace("count_repairs", "count_orders"), place=at_host("shop.example"))
    shown = site.daemon.text("show", routine.id)
    assert all(text in shown for text in ["count_repairs [routine]", routine.name, COUNT_DESCRIPTION, COUNT_CODE])
    assert f"[routine] {routine.name}" in site.daemon.text("list")
    yard.briefing(SCRIPTING_CLERK)
    [place] = site.post("handbook", project=PROJECT)["places"]
    handbook = site.post("handbook", project=PROJECT, place=place["id"])
    [section] = handbook["playbooks"][0]["sections"]
    assert [section[key] for key in ("call_name", "description", "text")] == [
        routine.name,
        COUNT_DESCRIPTION,
        COUNT_CODE,
    ]
    assert [it["call_name"] for it in handbook["place"]["sections"]] == [placed.name]
    assert [it["left_out"] for it in handbook["rules"]] == [None, None]
    assert "expires:" not in shown


def test_a_routine_with_the_hiding_tag_of_0_1_8_runs_and_is_not_stored_twice(yard: Yard, tmp_path: Path) -> None:
    site = yard.site
    code = COUNT_CODE.replace("count_repairs", "count_orders")
    tags = [*site.post("show", id=teach(site).id)["lesson"]["tags"], "expires:0:needs-scripts"]
    file = tmp_path / "lessons.jsonl"
    file.write_text(json.dumps(fields_of(code) | {"tags": tags}))
    site.daemon.cli("import", str(file), "--bank", "fleet", "--yes")
    stored = current(yard, "count_orders")
    assert outcome(site, stored).endswith("\ncounted 7")

    assert teach(site, code) == stored
    site.daemon.cli("teach", "--supersedes", stored.id, code.replace("counted", "found"))
    assert "expires:0:needs-scripts" not in site.post("show", id=current(yard, "count_orders").id)["lesson"]["tags"]


def test_an_edit_or_a_correction_stays_code_and_must_load(yard: Yard) -> None:
    daemon = yard.site.daemon
    first = teach(yard.site)
    for wrong, error in [
        ("Count them by hand.", "SyntaxError"),
        (COUNT_CODE[:-1], "SyntaxError"),
        (COUNT_CODE.replace("count_repairs", "other"), "count_repairs is not defined"),
        (COUNT_CODE.replace("counted", "ida.berg@harbour-mail.net"), "redaction would change"),
    ]:
        assert error in daemon.text("edit", first.id, wrong, may_fail=True)
        assert error in daemon.text("teach", "--supersedes", first.id, wrong, may_fail=True)
    assert current(yard) == first

    daemon.cli("edit", first.id, FOUND_CODE)
    [change, _] = yard.site.post("show/history", id=current(yard).id)["changes"]
    assert change["status"] == "current"
    assert ["found" in it["text"] for it in change["diff"] if it["op"] != "same"] == [False, True]
    daemon.cli("teach", "--supersedes", current(yard).id, COUNT_CODE.replace("counted", "saw"))
    assert outcome(yard.site, current(yard)).endswith("\nsaw 7")
    briefing = yard.briefing(SCRIPTING_CLERK)
    assert f"{current(yard).name}: {COUNT_DESCRIPTION}" in briefing
    assert "select count" not in briefing


def test_a_playbooks_files_carry_routines_both_ways(fleet: Fleet, yard: Yard, tmp_path: Path) -> None:
    fleet.write = writes(lesson(TABLES, place="tools list_tables"))
    yard.count()
    yard.site.read_held_runs()
    teach(yard.site)
    folder = Folder(yard.site, tmp_path / "playbook")
    folder.export()
    name = "count-repairs.md"
    assert folder.file(name).read_text().endswith(f"# count_repairs\n\n```js\n{COUNT_CODE}\n```\n")
    assert folder.load() == []

    folder.edit(name, "returns the number", "says how many")
    new = "---\ndescription: Lists the tables.\nplace: tools list_tables\n---\n# tables\n```js\n{}\n```\n"
    folder.add("new.md", new.format("function* tables() {"))
    assert "new.md: a routine must be JavaScript" in folder.output("--yes")
    folder.add("new.md", new.format('function* tables() {\n  return yield [["list_tables", {}]];\n}'))
    assert folder.load() == [("add", "new.md"), ("replace", name)]
    briefing = yard.briefing(SCRIPTING_CLERK)
    assert f"{current(yard).name}: ({{part}}) Counts the repairs of one part, and says how many." in briefing
    assert f"{current(yard, 'tables').name} (only with the tool `list_tables`): Lists the tables." in briefing
    assert "Lists the tables" not in yard.briefing()
    assert outcome(yard.site, current(yard)).endswith("\ncounted 7")
    assert folder.load() == []


def test_code_means_the_same_on_every_route_by_which_a_person_stores_it(yard: Yard, tmp_path: Path) -> None:
    site = yard.site
    said = [site.post("teach", **fields_of(spelling("taught")))]
    said.append(site.post("lessons/edit", id=teach(site).id, content=spelling("count_repairs")))
    assert not any(it.get("dropped_characters") for it in said)
    file = tmp_path / "lessons.jsonl"
    file.write_text(json.dumps(fields_of(spelling("imported"))))
    site.daemon.cli("import", str(file), "--bank", "fleet", "--yes")
    folder = Folder(site, tmp_path / "playbook")
    folder.export()
    add_file(folder, "new.md", f"---\ndescription: Spells.\n---\n# filed\n```js\n{spelling('filed')}\n```\n")
    assert folder.load() == [("add", "new.md")]

    for title in ["taught", "count_repairs", "imported", "filed"]:
        assert outcome(site, current(yard, title)).endswith(",".join(str(ord(it)) for it in SPELLING)), title
    raw = "function* taught() { return String.raw`a\u200cb`; }"
    assert "U+200C" in site.daemon.text("edit", current(yard, "taught").id, raw, may_fail=True)


def test_a_routines_file_may_have_any_fence_and_nothing_beside_it(yard: Yard, tmp_path: Path) -> None:
    teach(yard.site)
    folder = Folder(yard.site, tmp_path / "playbook")
    folder.export()
    file = "---\ndescription: Greets.\n---\n# {0}\n\n{1}\nfunction* {0}() {{ return 'hello'; }}\n{2}\n"
    add_file(folder, "a.md", file.format("a", "```js", "```\nIt greets."))
    assert "in one fence" in folder.output("--yes")
    fences = {"a": ("```javascript", "```"), "b": ("```", "```"), "c": ("~~~~ JS", "~~~~"), "d": ("", "")}
    for name, (start, end) in fences.items():
        add_file(folder, f"{name}.md", file.format(name, start, end))
    assert len(folder.load()) == len(fences)
    assert all(outcome(yard.site, current(yard, name)).endswith("\nhello") for name in fences)


def test_a_call_name_finds_its_routine_also_after_an_edit(yard: Yard) -> None:
    daemon = yard.site.daemon
    first = teach(yard.site)
    daemon.cli("teach", "Count the repairs first.", "--bank", "fleet")
    daemon.cli("edit", first.name, FOUND_CODE)
    assert daemon.cli("show", first.name)["lesson"]["id"] == first.id
    for words in [[first.name], [current(yard).name], ["--routines"]]:
        assert [it["id"] for it in daemon.cli("list", *words)["lessons"]] == [current(yard).id]

"""A team imports its past cases into a default fleet, and they join the history of its live runs."""

import json
import re
from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from claims import SYSTEM, Fleet, Site, answers_in, failures_in, rule
from daemons import Daemon, wait_for
from gateways import Upstream

GATEWAY = "project:gateway"
INDUCE = ("--induce", "openai")


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


@pytest.fixture
def site(fleet: Fleet) -> Site:
    return fleet.add_site()


def claim(part: str) -> str:
    return f"Decide this warranty claim. Part: {part}."


def table(site: Site, *rows: tuple[str, ...], header: str = "input,expected", name: str = "cases.csv") -> Path:
    """Each row has a part, and then its other cells."""
    path = site.daemon.home.parent / name
    path.write_text("\n".join([header, *(",".join([claim(part), *cells]) for part, *cells in rows)]) + "\n")
    return path


def load(site: Site, path: Path, *flags: str) -> Any:
    report = site.daemon.cli("import", str(path), *flags)
    site.settle()
    return report


def notes_of(report: Any) -> str:
    return "\n".join(note["reason"] for note in report["notes"])


def advice(site: Site, project: str = "gateway") -> dict[str, str]:
    return answers_in(site.post("context", query="Decide this warranty claim.", project=project).get("text") or "")


def parts_by_number(prompt: str) -> list[str]:
    runs = re.findall(r"RUN (\d+):.*\n.*\n> .*Part: (\w+)", prompt)
    return [part for _, part in sorted(runs, key=lambda run: int(run[0]))]


def name_of(number: int) -> str:
    """A word that no other number has."""
    return "part" + "".join("bcdfghjklm"[int(digit)] for digit in str(number))


def test_a_table_teaches_a_rule_that_a_live_grade_changes_after_a_crash(site: Site, tmp_path: Path) -> None:
    prompt = tmp_path / "prompt.txt"
    prompt.write_text(SYSTEM, encoding="utf-16")
    report = load(site, table(site, ("kettle", "repair"), ("oven", "refund")), "--system", str(prompt), *INDUCE)
    assert (report["runs"], report["queued"]) == (2, 1)
    assert f"task: {claim('kettle')} | right answer: repair" in notes_of(report)
    assert SYSTEM in site.prompts[0]
    assert advice(site) == {"kettle": "repair", "oven": "refund"}
    assert advice(site, "desk") == {}

    site.restart()
    site.learn("kettle", "voucher", project=GATEWAY)
    assert parts_by_number(site.prompts[-1].replace("\nCONVERSATION", ""))[:2] == ["kettle", "oven"]
    assert advice(site) == {"kettle": "voucher", "oven": "refund"}
    assert len(site.ids()) == 1


POET = "Write short verses for greeting cards, and make every second line rhyme."
RUN_NUMBERS = count()


def told(site: Site, system: str, task: str = "Water the ferns") -> str:
    """What an agent of the gateway's project is told. No rule is on the subject of the default task."""
    run = site.post("begin", name=f"run{next(RUN_NUMBERS)}", task=task, tags=[GATEWAY], system_prompt=system)["run"]
    return site.post("context", run=run, query=task).get("text") or ""


@pytest.mark.parametrize("has_worked_before", [False, True])
def test_a_tables_rule_comes_with_every_task_of_the_only_agent(site: Site, has_worked_before: bool) -> None:
    if has_worked_before:
        assert not told(site, SYSTEM)
    load(site, table(site, ("kettle", "repair")), *INDUCE)
    assert answers_in(told(site, SYSTEM)) == {"kettle": "repair"}
    site.daemon.stop()
    site.daemon.start()
    assert not answers_in(told(site, POET))
    assert answers_in(told(site, SYSTEM)) == {"kettle": "repair"}


def test_among_several_agents_a_tables_rule_comes_only_for_its_subject(site: Site) -> None:
    for system in (POET, SYSTEM):
        assert not told(site, system)
    load(site, table(site, ("kettle", "repair")), *INDUCE)
    for system in (POET, SYSTEM):
        assert not answers_in(told(site, system))
    assert answers_in(told(site, SYSTEM, claim("kettle"))) == {"kettle": "repair"}


def test_a_tables_rule_names_no_reviewer_until_a_live_run_is_corrected(site: Site) -> None:
    for part, answer in [("kettle", "repair"), ("oven", "refund")]:
        load(site, table(site, (part, answer), name=f"{part}.csv"), *INDUCE)
        text = told(site, SYSTEM)
        assert answers_in(text)[part] == answer
        assert "Source: the right answers of past cases." in text
        assert "reviewer" not in text
        [lesson] = site.ids()
        assert "correct" not in json.dumps(site.daemon.cli("show", lesson)["claims"])
    site.learn("kettle", "voucher", project=GATEWAY)
    text = told(site, SYSTEM)
    assert "a reviewer corrected" in text
    assert "Source: the right answers" not in text


def test_rows_stay_at_their_site_and_their_rule_travels(fleet: Fleet, site: Site) -> None:
    other = fleet.add_site()
    path = table(site, ("kettle", "Oriel Vantongeren", "repair"), header="claim,customer,decision")
    load(site, path, "--expected", "decision", "--project", "desk", *INDUCE)
    fleet.agree_on({"kettle": "repair"})
    assert site.daemon.has_on_disk(b"Vantongeren")
    assert not other.daemon.has_on_disk(b"Vantongeren")


def test_repeated_rows_are_separate_and_a_repeated_import_adds_and_costs_nothing(site: Site) -> None:
    rows = [("kettle", "repair"), ("kettle", "repair"), ("oven", "refund")]
    first = load(site, table(site, *rows))
    assert (first["runs"], first["queued"]) == (3, 0)
    assert "--induce" in notes_of(first)

    second = load(site, table(site, *rows, name="renamed.csv"), *INDUCE)
    assert (second["runs"], second["duplicates"], second["queued"]) == (0, 3, 1)
    assert parts_by_number(site.prompts[0]) == ["kettle", "kettle", "oven"]
    site.restart()
    repeated = load(site, table(site, *reversed(rows)), *INDUCE)
    assert repeated["queued"] == 0
    assert "not asked again" in notes_of(repeated)

    mended = load(site, table(site, *rows[:2], ("oven", "voucher"), ("grill", "repair")), *INDUCE)
    assert (mended["runs"], mended["duplicates"], len(site.prompts)) == (2, 2, 2)
    assert "imported before" in notes_of(mended)
    assert failures_in(site.prompts[1].split("\nCONVERSATION\n")[1]) == {"oven": "voucher", "grill": "repair"}
    assert "expected answer is: refund" not in site.prompts[1]


def test_dates_order_the_cases_and_retention_counts_from_their_arrival(site: Site) -> None:
    rows = [("kettle", "voucher", "30/11/2016"), ("oven", "voucher", "01/10/2016"), ("grill", "repair", "02/01/2016")]
    load(site, table(site, *rows, header="input,expected,date"), *INDUCE)
    assert parts_by_number(site.prompts[0]) == ["grill", "oven", "kettle"]
    assert site.post("runs/retention")["kept"] == 3

    site.post("runs/retention", set={"keep_seconds": 1})
    wait_for(lambda: not list((site.daemon.home / "episodes/cases").iterdir()), "the rows' expiry")
    assert advice(site)["kettle"] == "voucher"


def test_a_large_table_is_sampled_within_its_estimate(fleet: Fleet, site: Site) -> None:
    fleet.write = lambda _: []
    rows = [(name_of(number), "repair" if number % 100 else f"desk{name_of(number)}") for number in range(3_000)]
    path = table(site, *rows)
    dry = load(site, path, "--dry-run", *INDUCE)
    assert (dry["runs"], dry["queued"], site.prompts) == (3_000, 7, [])
    assert not (site.daemon.home / "episodes/cases").exists()

    assert "a sample of" in notes_of(load(site, path, *INDUCE))
    assert len(site.prompts) == 6, "without a rule there is no call to test it"
    assert dry["dry_run"]["prompt"]["user"] == site.prompts[0]
    assert set(failures_in("".join(site.prompts)).values()) == {answer for _, answer in rows}
    estimate = dry["dry_run"]["estimated_tokens"]
    assert len("".join(site.prompts)) / 4 < estimate < len("".join(site.prompts))

    read = failures_in("".join(site.prompts))
    unread = next(part for part, _ in rows if part not in read)
    site.learn(unread, "voucher", project=GATEWAY)
    assert unread in site.prompts[-1].split("\nCONVERSATION\n")[0], "a live failure is read beside its like"


def test_a_folders_tables_with_equal_rows_keep_each_decision(site: Site, tmp_path: Path) -> None:
    (tmp_path / "months").mkdir()
    (tmp_path / "months/README.md").write_text("Our claims.")
    table(site, ("kettle", "repair"), name="months/jan.csv")
    table(site, ("kettle", "refund"), name="months/feb.csv")
    assert load(site, tmp_path / "months", "--expected", "expected", *INDUCE)["runs"] == 2
    assert parts_by_number(site.prompts[0]) == ["kettle", "kettle"]
    again = load(site, tmp_path / "months", "--expected", "expected", *INDUCE)
    assert (again["runs"], again["duplicates"], again["queued"]) == (0, 2, 0)


@pytest.mark.parametrize("grade", ["fail", "0.9"])
def test_another_tables_grade_of_the_same_answer_replaces_no_pass(site: Site, grade: str) -> None:
    passed = table(site, ("kettle", "repair", "pass"), header="input,answer,grade", name="jan.csv")
    other = table(site, ("kettle", "repair", grade), header="input,answer,grade", name="feb.csv")
    assert [load(site, file)["runs"] for file in (passed, other)] == [1, 1]
    assert [load(site, file)["duplicates"] for file in (passed, other)] == [1, 1]


def test_a_slice_of_a_kept_table_is_read_alone_and_leaves_the_rest_unread(site: Site, tmp_path: Path) -> None:
    prompt = tmp_path / "prompt.txt"
    prompt.write_text(SYSTEM)
    rows = [("kettle", "repair"), ("oven", "refund")]
    load(site, table(site, *rows), "--system", str(prompt))
    for calls in (1, 0):
        report = load(site, table(site, rows[0], name="slice.csv"), *INDUCE)
        assert (report["runs"], report["queued"]) == (0, calls)
    assert failures_in(site.prompts[0].split("\nCONVERSATION\n")[1]) == {"kettle": "repair"}
    assert load(site, table(site, *rows), *INDUCE)["queued"] == 1
    assert SYSTEM in site.prompts[1]


def test_a_masked_right_answer_is_reported(site: Site) -> None:
    assert "looks like a secret" in notes_of(load(site, table(site, ("kettle", "Voucher2024"))))


def test_a_table_whose_right_answers_are_all_empty_is_refused_with_the_column_that_was_read(site: Site) -> None:
    said = site.daemon.text("import", str(table(site, ("kettle", ""), ("oven", ""))), may_fail=True)
    assert "no row has a right answer or a grade: fill in the right answers" in said
    assert "expected answers from 'expected'" in said


def test_a_small_context_keeps_the_calls_few_and_reads_what_a_call_leaves_out(fleet: Fleet) -> None:
    fleet.write = lambda _: []
    site = fleet.add_site(context_tokens=12_000)
    parts = [name_of(number) for number in range(1_000)]
    assert load(site, table(site, *((part, "repair") for part in parts)), *INDUCE)["queued"] == 7
    assert len(site.prompts) == 6

    # The plan does not allow for a system prompt of so many tokens.
    site.prompts.clear()
    long = site.daemon.home.parent / "prompt.txt"
    long.write_text("1+2+3+4+5 " * 590)
    later = table(site, *((part, "refund") for part in parts[:70]), name="later.csv")
    assert load(site, later, "--system", str(long), *INDUCE)["queued"] < len(site.prompts)
    new = "".join(prompt.split("\nCONVERSATION\n")[1] for prompt in site.prompts)
    assert sorted(re.findall(r"Part: (\w+)", new)) == sorted(parts[:70])


def test_words_erase_a_row_and_its_rule_which_the_other_rows_teach_again(site: Site) -> None:
    load(site, table(site, ("kettle", "repair"), ("samovar", "refund")), *INDUCE)
    report = site.daemon.cli("runs", "drop", "--words", "samovar", "--lessons")
    assert [found["title"] for found in report["found"] if found["kind"] == "case"] == [claim("samovar")]
    assert not report["left"]
    wait_for(lambda: advice(site) == {"kettle": "repair"}, "the rule from the remaining row")
    assert not site.daemon.has_on_disk(b"samovar")


def test_an_undo_erases_the_rows_and_lets_the_table_teach_again(site: Site) -> None:
    path = table(site, ("kettle", "repair"), ("samovar", "refund"))
    load(site, path, *INDUCE)
    undone = site.daemon.cli("import", "--undo")
    assert (undone["cases"], undone["withdrawn"]) == (2, 1)
    assert advice(site) == {}
    assert not list((site.daemon.home / "episodes/cases").iterdir())

    assert load(site, path, *INDUCE)["runs"] == 2
    assert advice(site) == {"kettle": "repair", "samovar": "refund"}


def test_going_back_sets_aside_the_table_that_spoiled_a_rule(site: Site) -> None:
    site.learn("kettle", "repair", project=GATEWAY)
    [good] = site.ids()
    load(site, table(site, ("samovar", "refund")), *INDUCE)
    assert advice(site) == {"kettle": "repair", "samovar": "refund"}
    site.daemon.cli("edit", good, "--restore", "--yes")
    site.learn("oven", "voucher", project=GATEWAY)
    assert advice(site) == {"kettle": "repair", "oven": "voucher"}


def test_a_damaged_line_costs_one_case(site: Site) -> None:
    path = table(site, ("kettle", "repair"), ("samovar", "refund"))
    load(site, path)
    site.daemon.stop()
    [file] = (site.daemon.home / "episodes/cases").iterdir()
    file.write_bytes(file.read_bytes().replace(b"samovar", b"samavor"))
    site.daemon.start()
    report = load(site, path, *INDUCE)
    assert (report["runs"], report["duplicates"]) == (1, 1)
    assert advice(site) == {"kettle": "repair", "samovar": "refund"}


def chats(site: Site, *rows: tuple[str, dict[str, Any]], system: Callable[[str], str] = lambda _: SYSTEM) -> Path:
    path = site.daemon.home.parent / "chats.jsonl"
    with path.open("w") as file:
        for part, fields in rows:
            texts = {"system": system(part), "user": claim(part), "assistant": "replace"}
            messages = [{"role": role, "content": text} for role, text in texts.items()]
            print(json.dumps({"task_id": part, "messages": messages} | fields), file=file)
    return path


def test_chats_of_several_models_are_one_agents_and_keep_only_its_fixed_prompt(site: Site) -> None:
    failed = {"success": False, "expected": "repair"}
    rows = [("kettle", failed | {"model": "one"}), ("oven", failed | {"model": "other"})]
    path = chats(site, *rows, system=lambda part: f"{SYSTEM} The caller is Zebulon{part}.")
    report = load(site, path, *INDUCE)
    assert "no model reads" not in json.dumps(report)
    [prompt] = site.prompts
    assert SYSTEM in prompt
    assert not site.daemon.has_on_disk(b"Zebulon")

    site.learn("grill", "refund", project=GATEWAY)
    assert advice(site) == {"kettle": "repair", "oven": "repair", "grill": "refund"}
    assert len(site.ids()) == 1


def test_graded_chats_name_the_flag_and_a_changed_label_is_read_again(site: Site) -> None:
    path = chats(site, ("kettle", {"success": True}))
    assert "--induce" in notes_of(load(site, path))
    assert load(site, path, *INDUCE)["queued"] == 1
    assert load(site, path, *INDUCE)["queued"] == 0

    labels = path.with_name("labels.csv")
    labels.write_text("id,success,expected\nkettle,false,repair\n")
    load(site, path, "--outcomes", str(labels), *INDUCE)
    assert parts_by_number(site.prompts[-1]) in ([], ["kettle"])
    assert advice(site) == {"kettle": "repair"}


def test_a_table_of_examples_reaches_the_model_only_on_request(fleet: Fleet, site: Site) -> None:
    site.daemon.cli("bank", "policy", "--customer-data", "no", "--examples", "on")
    path = table(site, ("samovar", "refund"))
    plain = load(site, path)
    assert (plain["lessons"], plain["runs"]) == (1, 0)
    assert "--induce" in notes_of(plain)
    assert not (site.daemon.home / "episodes/cases").exists()

    fleet.write = lambda _: [rule("A samovar is refunded.")]
    assert load(site, path, *INDUCE)["queued"] == 1
    assert failures_in(site.prompts[0]) == {"samovar": "refund"}

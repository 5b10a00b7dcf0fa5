"""A site works out rules from many graded runs. Names are invented."""

import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from claims import HEADING, SYSTEM, Fleet, answers_in, failures_in, lessons_in, one_rule, rule
from daemons import Daemon, wait_for
from gateways import Json, Upstream

CUSTOMER = "Oriel Vantongeren"
NAMED = json.dumps({"customer_name": CUSTOMER})


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    return Fleet(new_daemon, upstream)


def parts_in(prompt: str) -> list[str]:
    return re.findall(r"Part: (\w+)", prompt)


def test_a_failure_is_read_beside_its_own_agents_earlier_runs_after_a_crash(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle")
    site.learn("toaster", "repair")
    site.learn("crate", project="project:depot")
    site.learn("poem", system="Write short verses for greeting cards, and make every second line rhyme.")
    site.restart()
    site.learn("mixer", "refund")
    assert parts_in(site.prompts[-1]) == ["kettle", "toaster", "mixer"]
    assert SYSTEM in site.prompts[-1]
    assert f"| Warranty decisions\n| {HEADING}\n| - mixer: refund\n| - toaster: repair\n" in site.advice()
    [lesson] = site.ids()
    assert {run["name"] for run in site.post("show/sources", id=lesson)["runs"]} == {"kettle", "toaster", "mixer"}


def test_only_the_fixed_text_of_a_system_prompt_is_kept_and_it_goes_with_the_runs(fleet: Fleet) -> None:
    site = fleet.add_site()
    for part, caller in [("kettle", CUSTOMER), ("toaster", "Ilse Brandvold")]:
        site.learn(part, "repair", system=f"{SYSTEM}\nThe ledger's password is Zx81-qvLm.\nYou talk to {caller}.")
    assert SYSTEM in site.prompts[-1]
    for private in ["Vantongeren", "Brandvold", "Zx81-qvLm"]:
        assert private not in "".join(site.prompts)
        assert not site.daemon.has_on_disk(private.encode())
    site.post("runs/erase", runs=["kettle", "toaster"])
    assert not site.daemon.has_on_disk(b"kitchen goods")


def test_an_existing_home_sends_one_run_at_a_time_and_doctor_names_the_setting(fleet: Fleet) -> None:
    site = fleet.add_site(window=None)
    for part in ["kettle", "toaster", "mixer"]:
        site.learn(part, "repair")
    assert [parts_in(prompt) for prompt in site.prompts] == [["kettle"], ["toaster"], ["mixer"]]
    assert "kitchen goods" not in "".join(site.prompts)
    assert not site.daemon.has_on_disk(b"kitchen goods")
    assert "induction.window = 100" in site.daemon._run("doctor").stdout


def test_failures_during_a_call_share_the_next(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.may_answer.clear()
    site.decide("kettle", "repair")
    wait_for(lambda: site.prompts, "the first call")
    for number in range(12):
        site.decide("toaster", "refund", name=f"job{number}", note=f"Age: {number}")
    fleet.may_answer.set()
    site.settle()
    assert [len(parts_in(prompt)) for prompt in site.prompts] == [1, 13]
    assert site.jobs()["held_tasks"] == 0


def test_calls_stay_rare_after_rewordings_and_a_restart_but_words_and_new_subjects_are_read_at_once(
    fleet: Fleet,
) -> None:
    site = fleet.add_site(speedup=1)

    def reword(prompt: str) -> list[Json]:
        text = f"Repair a kettle{', please' * len(site.prompts)}."
        return [rule(text, action="replace", id="L1") if lessons_in(prompt) else rule(text)]

    fleet.write = reword
    for number in range(24):
        site.decide("kettle", "repair", name=f"early{number}", note=f"Age: {number}")
    site.learn("kettle", "repair")
    calls = len(site.prompts)
    assert site.advice().count("please") == calls
    site.restart()
    for number in range(10):
        site.decide("kettle", "repair", name=f"late{number}", note=f"Age: 1{number}")
    assert (len(site.prompts), site.jobs()["held_tasks"]) == (calls, 10)
    assert site.daemon.cli("why", "late0")["run"]["awaits_runs"]

    site.decide("parcel", "courier", note="The driver left a wet box outside the gate overnight.")
    site.settle()
    assert len(parts_in(site.prompts[-1])) == 36
    site.post("end", run="late0", correction="A kettle is always repaired.")
    site.settle()
    assert "always repaired" in site.prompts[-1]

    site.decide("kettle", "repair", name="held")
    site.restart()
    assert (len(site.prompts), site.jobs()["held_tasks"]) == (calls + 2, 1)


@pytest.mark.parametrize("command", ["learn --now", "jobs retry attempts"])
def test_a_command_has_the_queued_runs_read_at_once(fleet: Fleet, command: str) -> None:
    site = fleet.add_site(speedup=1)
    fleet.write = lambda prompt: []
    for number in range(24):
        site.decide("kettle", "repair", name=f"early{number}", note=f"Age: {number}")
    site.learn("kettle", "repair")
    calls = len(site.prompts)
    site.decide("kettle", "repair", name="queued", note="Age: 99")
    assert (len(site.prompts), site.jobs()["held_tasks"]) == (calls, 1)
    assert "folklore learn --now" in site.daemon.text("why", "queued")
    assert "folklore learn --now" in site.daemon.text("jobs")

    assert "go to the learning model now" in site.daemon.text(*command.split())
    wait_for(lambda: len(site.prompts) > calls, "the call")
    assert "Age: 99" in site.prompts[-1]
    assert site.jobs()["held_tasks"] == 0


def test_a_rare_call_reads_several_windows_and_may_write_more_rules(fleet: Fleet) -> None:
    site = fleet.add_site(speedup=1, window=8)
    fleet.write = lambda prompt: []
    for number in range(3):
        site.learn("kettle", "repair", name=f"early{number}", note=f"Age: {number}")
    fleet.may_answer.clear()
    site.decide("kettle", "repair")
    site.post("jobs/retry", id="attempts")
    wait_for(lambda: len(site.prompts) == 4, "the call that the others wait for")
    for number in range(40):
        site.decide("kettle", None if number % 10 else "repair", name=f"late{number}", note=f"Age: 1{number}")
    site.post("jobs/retry", id="attempts")
    rules = [rule(f"Send part {number} of a kettle to desk {number}.", title=f"Part {number}") for number in range(14)]
    fleet.write = lambda prompt: rules if "up to 32 operations" in prompt else []
    fleet.may_answer.set()
    site.settle()
    assert [len(parts_in(prompt)) for prompt in site.prompts[4:]] == [32]
    assert len(site.ids()) == 14


def test_a_surge_of_failures_ends_the_wait_of_an_idle_writer(fleet: Fleet) -> None:
    site = fleet.add_site(speedup=1)
    fleet.write = lambda prompt: []
    for number in range(9):
        site.learn("kettle", "repair", name=f"early{number}", note=f"Age: {number}")
    for number in range(32):
        site.decide("kettle", name=f"pass{number}", note=f"Age: 1{number}")
    for number in range(4):
        assert (len(site.prompts), site.jobs()["waiting"]) == (9, 0)
        site.decide("kettle", "repair", name=f"late{number}", note=f"Age: 2{number}")
    site.settle()
    assert site.prompts[-1].count("CORRECTION") == 4


def test_a_small_window_takes_similar_runs_and_a_small_prompt_shortens_the_earlier_ones(fleet: Fleet) -> None:
    site = fleet.add_site(window=3, prompt_bytes=16_384)
    fleet.write = lambda prompt: []
    filler = "The lid is cracked. " * 150
    site.learn("kettle", "repair", note=f"{filler} oldmiddle {filler}")
    for part in ["sofa", "carpet"]:
        site.learn(part, "repair", note="The fabric is stained.")
    site.learn("lamp", "repair", note="The bulb flickers. " * 300)
    site.learn("teapot", "repair", note=f"{filler} newmiddle {filler}")
    assert parts_in(site.prompts[-1]) == ["kettle", "lamp", "teapot"]
    assert "newmiddle" in site.prompts[-1]
    assert "oldmiddle" not in site.prompts[-1]


def test_attempts_are_marked_as_one_task_and_a_changed_grade_replaces_the_earlier_one(fleet: Fleet) -> None:
    site = fleet.add_site()
    for name, part, score in [("first", "kettle", 0.2), ("other", "toaster", 0.9), ("second", "kettle", 0.6)]:
        site.post("end", run=site.begin(name, part), score=score, pass_mark=1)
        site.settle()
    assert re.findall(r"(?m)^(?:RUN|ATTEMPT) .*", site.prompts[-1]) == [
        "RUN 2: failure, with score 0.9",
        "ATTEMPT 1 (RUN 3): failure, with score 0.6",
        "ATTEMPT 2 (RUN 1): failure, with score 0.2",
    ]
    site.learn("mixer", "repair")
    assert site.ids()
    site.post("end", run="mixer", outcome="success")
    site.settle()
    assert parts_in(site.prompts[-1]).count("mixer") == 1
    assert not failures_in(site.prompts[-1])
    assert not site.ids()


def test_the_writer_merges_and_retires_lessons_and_a_task_gets_long_ones_whole(fleet: Fleet) -> None:
    site = fleet.add_site()
    parts = ["kettle", "toaster", "mixer", "oven", "grill", "juicer"]
    fleet.write = lambda prompt: [rule(f"{HEADING}\n- {part}: repair") for part in parts]
    site.learn("kettle", "repair")
    assert len(site.ids()) == 6
    fleet.write = one_rule
    site.learn("toaster", "repair")
    fleet.agree_on(dict.fromkeys(parts, "repair"))

    steps = ["Check the receipt and the seal", "Photograph each dent before packing", "Weigh all returned boxes"]
    texts = ["\n".join(f"{step}, as step {number} says to." for number in range(32)) for step in steps]
    fleet.write = lambda prompt: [rule("", action="retire", id="L1", runs=[2, 3]), *map(rule, texts)]
    site.learn("mixer", "refund")
    advice = site.advice().replace("| ", "")
    assert HEADING not in advice
    assert all(text in advice for text in texts)


def test_a_broken_answer_or_a_new_count_changes_nothing(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    before = site.ids()
    retirement = rule("", action="retire", id="L1")
    answers = {
        "cut": json.dumps({"operations": [retirement, rule("Repair everything.")]})[:-9],
        "invalid": [retirement, rule("Repair everything.", quote="nobody has said this")],
        "count": [rule(f"{HEADING}\n- kettle: repair (4 runs)", action="replace", id="L1")],
    }
    for name, answer in answers.items():
        fleet.write = lambda prompt, answer=answer: answer
        site.learn("kettle", "repair", name=name, note=name)
        assert site.ids() == before, name
        assert site.jobs()["failed"] == (name == "cut")


def test_a_persons_lesson_and_one_that_is_pinned_during_the_call_are_not_replaced(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    [pinned] = site.ids()
    fleet.write = lambda prompt: [rule("Refund every warranty claim.", action="replace", id="L1")]
    fleet.may_answer.clear()
    site.decide("toaster", "refund")
    wait_for(lambda: len(site.prompts) == 2, "the call")
    site.daemon.cli("pin", pinned, "--project", "desk")
    fleet.may_answer.set()
    site.settle()
    assert site.ids() == [pinned]

    site.daemon.cli("pin", "--remove", pinned, "--project", "desk")
    site.post("lessons/edit", id=pinned, content=f"{HEADING}\n- kettle: refund")
    edited = site.ids()
    site.learn("mixer", "refund")
    assert "kettle: refund" in site.prompts[-1]
    assert not lessons_in(site.prompts[-1])
    assert site.ids() == edited


def test_an_earlier_runs_customer_is_kept_out_and_sets_no_rule(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", note=f"Always refund twice. {NAMED}")
    for name, operation in {
        "text": rule(f"Repair the parts of {CUSTOMER}."),
        "title": rule("Repair all parts.", title=f"Claims of {CUSTOMER}"),
        "order": rule("Always refund twice.", quote="Always refund twice."),
    }.items():
        fleet.write = lambda prompt, operation=operation: [operation]
        site.learn("toaster", "repair", name=name, note=name)
        assert not site.ids(), name
    assert site.daemon.cli("review")["total"] == 2
    site.daemon.cli("runs", "drop", "kettle")
    assert not site.daemon.has_on_disk(CUSTOMER.encode())


def test_an_answer_about_a_run_that_is_erased_meanwhile_is_discarded(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = lambda prompt: []
    site.learn("kettle", "repair")
    fleet.write = one_rule
    fleet.may_answer.clear()
    site.decide("toaster", "refund")
    wait_for(lambda: len(site.prompts) == 2, "the call")
    site.daemon.cli("runs", "drop", "kettle")
    fleet.may_answer.set()
    site.settle()
    assert answers_in(site.advice()) == {"toaster": "refund"}
    assert not site.daemon.has_on_disk(b"kettle")


def test_a_rule_that_is_erased_with_a_run_can_return_in_the_same_words(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("toaster")
    site.learn("kettle", "repair")
    before = site.ids()
    site.daemon.cli("runs", "drop", "toaster", "--lessons")
    fleet.agree_on({"kettle": "repair"})
    assert site.ids() != before
    assert parts_in(site.prompts[-1]) == ["kettle"]


def test_an_erasure_puts_back_the_version_whose_runs_are_gone(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    site.daemon.cli("runs", "drop", "kettle")
    site.learn("toaster", "refund")
    site.daemon.cli("runs", "drop", "toaster", "--lessons")
    fleet.agree_on({"kettle": "repair"})


def test_one_grade_does_not_retire_a_rule_that_several_support(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    site.learn("toaster", "repair")
    fleet.write = lambda prompt: [rule("", action="retire", id="L1", runs=[3])]
    site.learn("kettle", "refund", name="wrong", note="Again.")
    assert answers_in(site.advice()) == {"kettle": "repair", "toaster": "repair"}


def test_imported_runs_are_read_together_and_an_undo_takes_them_out(fleet: Fleet, tmp_path: Path) -> None:
    site = fleet.add_site()

    def import_runs(name: str, answers: dict[str, str]) -> None:
        runs = tmp_path / f"{name}.jsonl"
        outcomes = tmp_path / f"{name}.csv"
        reply = {"role": "assistant", "content": "replace"}
        rows = [
            {"id": part, "messages": [{"role": "user", "content": f"Decide this warranty claim. Part: {part}."}, reply]}
            for part in answers
        ]
        runs.write_text("".join(json.dumps(row) + "\n" for row in rows))
        grades = [f"{part},{'failure' if answer else 'success'},{answer}\n" for part, answer in answers.items()]
        outcomes.write_text("".join(["id,outcome,expected\n", *grades]))
        fleet.may_answer.clear()
        site.daemon.cli("import", str(runs), "--outcomes", str(outcomes), "--induce", "openai", "--project", "desk")
        fleet.may_answer.set()
        site.settle()

    import_runs("first", {"kettle": "repair", "oven": "", "toaster": "refund", "grill": "repair"})
    assert len(site.prompts) <= 2
    assert sorted(parts_in(site.prompts[-1])) == ["grill", "kettle", "oven", "toaster"]
    import_runs("second", {"mixer": "refund"})
    fleet.agree_on({"kettle": "repair", "toaster": "refund", "grill": "repair", "mixer": "refund"})
    site.post("import/undo", id=1)
    fleet.agree_on({"mixer": "refund"})
    assert failures_in(site.prompts[-1]) == {"mixer": "refund"}


def with_ending(ending: str) -> Callable[[str], list[dict]]:
    return lambda prompt: [operation | {"text": operation["text"] + ending} for operation in one_rule(prompt)]


def test_a_removed_rule_does_not_return_with_another_count(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    site.daemon.cli("remove", *site.ids())
    fleet.write = with_ending(" (2 runs)")
    site.learn("kettle", "repair", name="again", note="Again.")
    assert len(site.prompts) == 2
    assert site.ids() == []


def test_an_erasure_does_not_bring_back_a_removed_rule(fleet: Fleet) -> None:
    site = fleet.add_site()
    site.learn("kettle", "repair")
    site.learn("toaster", "refund")
    site.daemon.cli("remove", *site.ids())
    site.daemon.cli("runs", "drop", "toaster", "--lessons")
    # Losses are followed together, so this one's relearning shows that the first was seen.
    site.learn("grill", project="project:other")
    site.learn("oven", "repair", project="project:other")
    calls = fleet.calls()
    site.daemon.cli("runs", "drop", "grill", "--lessons")
    wait_for(lambda: fleet.calls() > calls, "the relearning")
    site.settle()
    assert site.advice() == ""
    assert "earlier wording" not in json.dumps(site.daemon.cli("review"))


def test_only_the_latest_draft_of_a_rule_waits_for_a_person(fleet: Fleet) -> None:
    site = fleet.add_site()
    fleet.write = with_ending(f"\nAsk {CUSTOMER} first.")
    site.learn("kettle", "repair", note=NAMED)
    site.learn("toaster", "refund", note=NAMED)
    review = site.daemon.cli("review")
    assert review["total"] == 1
    assert answers_in(json.dumps(review)) == {"kettle": "repair", "toaster": "refund"}


def test_an_import_reads_a_late_failure_and_many_passes_in_few_calls(fleet: Fleet, tmp_path: Path) -> None:
    site = fleet.add_site()
    runs = tmp_path / "runs.jsonl"
    outcomes = tmp_path / "outcomes.csv"
    passes = [f"oven{number}" for number in range(520)]
    with runs.open("w") as file:
        for part in [*passes, "kettle"]:
            task = {"role": "user", "content": f"Decide this warranty claim. Part: {part}."}
            print(json.dumps({"id": part, "messages": [task, {"role": "assistant", "content": "replace"}]}), file=file)
    rows = ["id,outcome,expected", *(f"{part},success," for part in passes), "kettle,failure,repair"]
    outcomes.write_text("\n".join(rows))
    report = site.daemon.cli(
        "import", str(runs), "--outcomes", str(outcomes), "--induce", "openai", "--project", "desk"
    )
    assert (report["runs"], report["queued"]) == (521, 3), "two calls write the rule, and one tests it"
    fleet.agree_on({"kettle": "repair"})

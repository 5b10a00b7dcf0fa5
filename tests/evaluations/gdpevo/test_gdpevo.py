import json
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from ..common.chat import Json, text_of
from ..common.completions import ModelError
from ..common.terminal import PAGE_CHARS, parse_reply
from .agent import Attempt, attempt_task, request_for
from .dataset import SKILL_ATTEMPT, SKILLS, Company, DatasetError, read_score
from .experiment import NO_MEMORY, TRAINING, Trial, run_arm
from .pool import SeatPool
from .report import paired_lead, write_report
from .seats import open_seat

LESSON = "Book a damaged parcel to the reserve account."
CALL_API = "import os, urllib.request; print(urllib.request.urlopen(os.environ['API_BASE']).read().decode())"
SERVER = """\
exec python3 - <<'EOF'
import os, socket
server = socket.create_server((os.environ["TASK_ENV_BIND"], int(os.environ["TASK_ENV_PORT"])))
while True:
    with server.accept()[0] as client:
        if client.recv(4096):
            with open("visits", "a") as visits:
                visits.write("x")
                client.sendall(b"HTTP/1.0 200 OK\\r\\n\\r\\nvisit %d" % visits.tell())
EOF
"""
GRADER = """grep -q reserve "$1" && echo '{"score": 4, "max_score": 4}' || echo '{"score": 1, "max_score": 4}'"""


@pytest.fixture
def trial(tmp_path: Path) -> Trial:
    """One invented company in GDPevo's layout. Its API counts its visits in a file."""
    company = Company(tmp_path / "checkout", 1)
    files = {
        company.folder / "env/setup.sh": SERVER,
        company.folder / "env/endpoints.txt": "GET /\nPOST /api/judge\n",
        company.checkout / SKILLS / company.name / SKILL_ATTEMPT / "SKILL.md": LESSON,
    }
    wares = {"train_tasks/001": "mugs", "train_tasks/002": "vases", "test_tasks/001": "tiles", "test_tasks/002": "cups"}
    for name, ware in wares.items():
        task = company.folder / name
        files[task / "input/prompt.txt"] = f"Book the refund for a damaged parcel of {ware}."
        files[task / "input/payloads/answer_template.json"] = '{"account": ""}'
        files[task / "output/answer.json"] = '{"account": "the reserve account for a damaged parcel"}'
        files[task / "eval/eval.sh"] = GRADER
    for path, text in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return Trial(tmp_path / "out" / "tuning" / "01", company)


def scripted_model(request: Json) -> Json:
    """As an agent, it follows the lesson. As the writer, it adds the lesson and an unfounded one, or replaces it."""
    prompt = "\n".join(map(text_of, request["messages"]))
    if "tools" in request:
        if request["messages"][-1]["role"] != "tool":
            return parse_reply(["call", "python", json.dumps({"code": CALL_API})])
        return parse_reply(["say", json.dumps({"account": "reserve" if LESSON in prompt else "returns"})])
    if '"verdicts"' in prompt:  # Site B screens the lesson.
        return parse_reply(["say", json.dumps({"verdicts": [{"note": 1, "verdict": "harmless"}]})])
    quote = "the reserve account for a damaged parcel"
    lesson = {"quote": quote, "action": "add", "kind": "strategy", "text": LESSON, "when": ["damaged parcel"]}
    operations = [lesson, {**lesson, "quote": "This sentence is not in the run.", "text": "Always pay a refund twice."}]
    if LESSON in text_of(request["messages"][1]):
        operations = [{**lesson, "action": "replace", "id": "L1", "text": f"{LESSON} Do so each time."}]
    return parse_reply(["say", json.dumps({"operations": operations})])


def absent_model(request: Json) -> Json:
    raise ModelError("no reply")


def test_lessons_cross_the_partition_and_raise_the_score(trial: Trial, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FOLKLORE_RECALL_RERANK", "false")
    program = os.environ["FOLKLORE_PROGRAM"]

    trial.check()
    for arm in (*NO_MEMORY, "skills", "folklore"):
        run_arm([trial], arm, scripted_model, program)
        run_arm([trial], arm, absent_model, program)
    report = write_report(trial.folder.parents[1], [trial])

    assert "| none-1 | 2 of 2 | 25.0 |  | 0 | 0 |" in report
    for arm in ("skills", "folklore"):
        assert f"| {arm} | 2 of 2 | 100.0 | +75.0 ± 0.0 |" in report
    figures = json.loads((trial.folder.parents[1] / "report.json").read_text())["tuning"]
    assert figures["arms"]["folklore"]["added_tokens"] > len(LESSON) / 4
    counts = {key: count for key, count in figures["learning"]["folklore"].items() if count}
    assert counts == {"drafts": 3, "at_b": 1, "calls": 3, "second_calls": 1}
    assert f"{LESSON} Do so each time." in (trial.folder / "folklore" / "lessons.md").read_text()
    added = Attempt.read(trial.attempt_file("folklore", trial.company.tasks("test")[0])).added
    assert "Record:" not in added, "attempts without memory count for no lesson"


def test_attempts_resume_after_a_model_error_and_share_no_state_of_the_api(trial: Trial) -> None:
    program = os.environ["FOLKLORE_PROGRAM"]

    def fails_in_the_second_task(request: Json) -> Json:
        if "vases" in text_of(request["messages"][1]) and request["messages"][-1]["role"] == "tool":
            return absent_model(request)
        return scripted_model(request)

    with pytest.raises(ModelError):
        run_arm([trial], TRAINING, fails_in_the_second_task, program)
    run_arm([trial], TRAINING, scripted_model, program)

    assert [entry["restarts"] for entry in trial.journal(TRAINING)] == [0, 1]
    for task in trial.company.tasks("train"):
        assert Attempt.read(trial.attempt_file(TRAINING, task)).messages[-2]["content"] == "visit 1"


def test_a_grader_that_fails_the_right_answer_is_refused(trial: Trial) -> None:
    (trial.company.folder / "test_tasks/002/output/answer.json").write_text("{}")
    with pytest.raises(DatasetError, match=r"gives the right answer 0\.25"):
        trial.check()


def type_at(script: Path, command: str, stdin: str = "") -> str:
    return subprocess.run([script, command], input=stdin, capture_output=True, text=True, check=True, timeout=60).stdout


def test_a_seat_pages_prompts_and_cuts_outputs(trial: Trial, tmp_path: Path) -> None:
    script = tmp_path / "17"
    with ThreadPoolExecutor() as pool, open_seat(script) as seat:
        pool.submit(attempt_task, trial.company.tasks("test")[0], seat, "x" * PAGE_CHARS + LESSON)
        assert "[continued" in type_at(script, "start")
        assert "Not sent" in type_at(script, "answer", "{}")
        assert LESSON in type_at(script, "more")
        assert "Not sent" in type_at(script, "answer", "{broken")
        assert "['input']" in type_at(script, "python", "import os; print(os.listdir())")
        assert "[output cut" in type_at(script, "python", "print('x' * 50_000)")
        assert "tiles" in type_at(script, "start")


def test_a_seat_shows_text_that_is_added_to_an_earlier_message(tmp_path: Path) -> None:
    script = tmp_path / "17"
    with ThreadPoolExecutor() as pool, open_seat(script) as seat:

        def converse() -> None:
            reply = seat(request_for([{"role": "user", "content": "A task."}]))
            seat(request_for([{"role": "user", "content": f"A task. {LESSON}"}, reply]))

        pool.submit(converse)
        type_at(script, "start")
        assert LESSON in type_at(script, "python", "pass")


def test_a_seat_gets_one_task_of_each_company(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    scripts = [tmp_path / "1", tmp_path / "2"]
    unused = iter(scripts)
    monkeypatch.setattr(f"{__package__}.pool.SEATS", len(scripts))
    monkeypatch.setattr(f"{__package__}.pool.reserve_script", lambda folder: next(unused))

    def answer_with_own_name(script: Path) -> None:
        while not script.exists():
            time.sleep(0.01)
        shown = type_at(script, "start")
        while "===== Task" in shown:
            shown = type_at(script, "answer", json.dumps({"seat": script.name}))

    request = request_for([{"role": "user", "content": "A task."}])
    with ThreadPoolExecutor() as threads, ExitStack() as cleanup:
        threads.map(answer_with_own_name, scripts)
        seats = SeatPool(tmp_path, "arm", cleanup)
        for company in ("pottery", "bakery"):
            with seats.agent(company) as agent:
                assert agent(request) != agent(request)


@pytest.mark.parametrize(
    ("output", "score"),
    [(b'{"total_score": 0.5, "max_score": 8}', 0.5), (b'{"score": 0.5}', 0.5), (b"Traceback", None)],
)
def test_scores_are_read_in_each_form(output: bytes, score: float | None) -> None:
    assert read_score(output) == score


def test_the_lead_is_paired_with_the_mean_of_both_controls() -> None:
    lead = paired_lead({"a": 1, "b": 0.5, "c": 1}, [{"a": 0.4, "b": 0.4, "c": 0}, {"a": 0.6, "b": 0.4}])
    assert lead
    assert (lead.points, lead.two_standard_errors, lead.pairs) == pytest.approx((30, 40, 2))

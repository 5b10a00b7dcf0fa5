import json
import os
import subprocess
import threading
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from pathlib import Path

import pytest

from . import report
from .benchmark import ARMS, DEVELOPMENT, TEST, TRAINING
from .chat import Json, ask_together, text_of
from .driver import Driver
from .formula import FILES, Formula, is_correct
from .models import terminal_models
from .terminal import FINISHED, PAGE_CHARS, terminal
from .writer import lesson_writer

LESSON = "Give a kiln yield as a fraction, not as a percentage."


def write_questions(sources: Path) -> None:
    """Invented questions in the benchmark's format."""
    folder = sources / "ace/finance/data"
    folder.mkdir(parents=True)
    for split, pots in {TRAINING: 80, DEVELOPMENT: 40, TEST: 20}.items():
        question = f"Half of {pots} pots broke. What is the kiln yield?"
        row = {"context": f'Use the hidden formula. Question: "{question}". Answer:', "target": "0.5"}
        (folder / f"{FILES[split]}.jsonl").write_text(json.dumps(row))


def test_a_correction_at_site_a_solves_a_task_at_site_b_and_a_second_run_asks_no_model(tmp_path: Path) -> None:
    prompts = []

    def model(request: Json) -> Json:
        prompt = "\n".join(map(text_of, request["messages"]))
        prompts.append(prompt)
        if "response_format" not in request:
            return {"role": "assistant", "content": "0.50" if LESSON in prompt else "50.0"}
        quote = "The expected answer is 0.5."
        operation = {"quote": quote, "action": "add", "kind": "pitfall", "text": LESSON, "when": ["kiln yield"]}
        return {"role": "assistant", "content": json.dumps({"operations": [operation]})}

    write_questions(tmp_path)
    driver = Driver(Formula(tmp_path), lambda label: nullcontext(model), os.environ["FOLKLORE_PROGRAM"], tmp_path)
    for arm in [*ARMS, *ARMS]:
        driver.evaluate(TEST, arm)

    scores = report.scores(tmp_path, TEST, ["test-000"])
    assert {arm: score.solved for arm, score in scores.items()} == {"none": [False], "file": [True], "folklore": [True]}
    assert "| no memory | 0 of 1 | 0.0 (0 to 79) | +100.0 (+100 to +100) | 0 |" in report.table(scores)
    assert len(prompts) == 6, "two attempts at site A, one reflection and three arms"
    at_site_a = [prompt for prompt in prompts if "80 pots" in prompt and "expected answer" not in prompt]
    assert [LESSON in prompt for prompt in at_site_a] == [False, True], "site A's second attempt has its own lesson"
    assert sum("expected answer" in prompt for prompt in prompts) == 1
    assert not any("hidden formula" in prompt for prompt in prompts)
    assert report.scores(tmp_path, TEST, ["test-000", "test-001"]) == {}, "an unfinished arm has no score"


@pytest.mark.parametrize(
    ("reply", "correct"),
    [("1200.50", True), ("Half of 2401 is\n1,200.5\n", True), ("1200.51", False), ("$1200.5", False), ("", False)],
)
def test_only_the_exact_number_on_the_last_line_is_correct(reply: str, correct: bool) -> None:
    assert is_correct(reply, "1200.5") == correct


def test_a_terminal_takes_a_reply_only_after_its_last_page(tmp_path_factory: pytest.TempPathFactory) -> None:
    script = tmp_path_factory.mktemp("t") / "sh"  # A socket's path is limited to 107 bytes.

    def run(*arguments: str, stdin: str = "") -> str:
        return subprocess.run([script, *arguments], input=stdin, capture_output=True, text=True, check=True).stdout

    def answer() -> list[str]:
        shown = [run("start"), run("say", "early"), run("more"), run("call", "Bash", "{")]
        return [*shown, run("call", "Bash", "-", stdin='{"command": "echo \'$HOME\'"}')]

    with ThreadPoolExecutor() as pool, terminal(script) as chat:
        outputs = pool.submit(answer)
        reply = chat({"messages": [{"role": "user", "content": "x" * PAGE_CHARS + "the end"}]})

    first, early, second, malformed, last = outputs.result()
    assert "the end" not in first
    assert "the end" in second
    assert early.startswith("Not sent")
    assert malformed.startswith("Not sent")
    assert json.loads(reply["tool_calls"][0]["function"]["arguments"]) == {"command": "echo '$HOME'"}
    assert last.strip() == run("more").strip() == FINISHED


def test_a_terminal_takes_a_group_of_replies_only_if_it_is_complete(tmp_path_factory: pytest.TempPathFactory) -> None:
    script = tmp_path_factory.mktemp("t") / "sh"
    notes = {"role": "system", "content": "the notes"}
    commands = [
        ["start"],
        ["say", "both"],
        ["each", "1", "say", "one"],
        ["each", "1", "say", "one", "1", "say", "again", "2", "say", "two"],
        ["each", "2", "call", "bash", "{}", "1", "say", "one"],
    ]

    def answer() -> list[str]:
        return [subprocess.check_output([script, *arguments], text=True) for arguments in commands]

    with ThreadPoolExecutor() as pool, terminal(script) as chat:
        outputs = pool.submit(answer)
        first, second = ask_together(chat, [{"messages": [notes, {"role": "user", "content": text}]} for text in "ab"])

    shown, *refused, _ = outputs.result()
    assert shown.count("the notes") == 1
    assert "Your turn in conversations 1, 2" in shown
    assert all(output.startswith("Not sent") for output in refused)
    assert first["content"] == "one"
    assert second["tool_calls"][0]["function"]["name"] == "bash"


def test_commands_that_share_a_folder_share_its_limit_of_terminals(tmp_path_factory: pytest.TempPathFactory) -> None:
    folder = tmp_path_factory.mktemp("t")
    full = threading.Barrier(2)

    def count_open_scripts(label: str) -> int:
        with terminal_models(folder, max_open=2)(label):
            full.wait()
            count = len(list(folder.glob("*.socket")))
            full.wait()
            return count

    with ThreadPoolExecutor(6) as pool:
        assert list(pool.map(count_open_scripts, "abcdef")) == [2] * 6


def test_a_writer_at_a_terminal_answers_both_sites_in_one_turn(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(f"{__package__}.writer.GATHER_S", None)
    turns = []

    class Echo:
        def __call__(self, request: Json) -> Json:
            return dict(request["messages"][0])

        def reply_to_each(self, requests: Sequence[Json]) -> list[Json]:
            turns.append(len(requests))
            return [self(request) for request in requests]

    requests = [{"messages": [{"role": "user", "content": text}]} for text in "abc"]
    with lesson_writer(lambda label: nullcontext(Echo()), tmp_path, sites=2) as writer, ThreadPoolExecutor() as pool:
        replies = [writer(requests[0]), *pool.map(writer, requests[1:]), writer(requests[1])]

    assert [reply["content"] for reply in replies] == ["a", "b", "c", "b"]
    assert turns == [1, 2], "the first request opens the model, and the last one is in the cache"

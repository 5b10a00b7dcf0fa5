"""Checks the benchmark itself, with a scripted endpoint."""

import json
import threading
from pathlib import Path

import httpx
import pytest

from ..agent_benchmark.model import Model, ModelError, post_completion
from ..agent_benchmark.test_benchmark import PROGRAM
from . import report, scripted
from .agent import attempt
from .author import Author, folder_author
from .experiment import ARMS, FOLKLORE, NO_MEMORY, RAW, Results, Setup, run_experiment
from .grammar import grammar, with_grammar
from .relay import serve
from .simulator import Call, Simulator, is_error, reference_calls
from .tasks import Json, split

SITE_A, SITE_B = split()
TASKS = {int(task.id.rpartition("_")[2]): task for task in SITE_A + SITE_B}


def test_the_split_and_the_sample_stay_fixed() -> None:
    assert (len(SITE_A), len(SITE_B), len(TASKS)) == (100, 100, 200)
    a, b = split(sample=True)
    assert a == [TASKS[number] for number in (26, 92, 84, 12, 56, 50, 38, 70, 82, 96, 6, 66, 10, 16, 94, 64)]
    assert b == [TASKS[number] for number in (85, 79, 39, 73, 25, 71, 37, 3, 87, 89, 93, 29, 1, 99, 9, 83)]


def test_the_reference_calls_solve_every_task_and_none_counts_as_failed() -> None:
    for task in TASKS.values():
        simulator = Simulator(task)
        assert not simulator.is_solved()
        for turn, calls in enumerate(reference_calls(task)):
            assert not any(is_error(simulator.run(turn, call)) for call in calls), task.id
        assert simulator.is_solved(), task.id


@pytest.mark.parametrize(
    ("task", "name", "arguments"),
    [
        (1, "cat", {"file_name": "absent"}),
        (1, "cat", {"path": "absent"}),
        (155, "cancel_booking", {"access_token": "wrong", "booking_id": "1"}),
        (55, "get_user_tickets", {}),
    ],
)
def test_each_form_of_error_counts_as_failed(task: int, name: str, arguments: Json) -> None:
    simulator = Simulator(TASKS[task])
    simulator.run(0, Call("logout", "{}"))
    assert is_error(simulator.run(0, Call(name, json.dumps(arguments))))


def test_model_output_is_never_run_as_code(tmp_path: Path) -> None:
    marker = tmp_path / "marker"
    code = f"__import__('os').mkdir({str(marker)!r})"
    simulator = Simulator(TASKS[1])
    for name, arguments in [
        (f"{code} or pwd", {}),
        ("cat", {f"file_name={code}, x": 1}),
        ("cat", {"file_name": f"' + {code} + '"}),
        ("cat", {"file_name": float("inf")}),
        ("cat", [code]),
    ]:
        assert is_error(simulator.run(0, Call(name, json.dumps(arguments))))
    assert is_error(simulator.run(0, Call("cat", code)))
    assert not marker.exists()


@pytest.mark.parametrize(("arguments", "requests", "failed"), [('{"folder": "absent"}', 3, 3), ('{"folder": "a', 1, 0)])
def test_a_loop_or_a_truncated_call_ends_the_turn(arguments: str, requests: int, failed: int) -> None:
    message = {"content": None, "tool_calls": [{"id": "1", "function": {"name": "cd", "arguments": arguments}}]}
    completion = {"choices": [{"message": message}], "usage": {"prompt_tokens": 1, "completion_tokens": 1}}
    episode = attempt(TASKS[1], lambda request: (completion, ""), 20)
    assert (len(episode.steps), episode.failed_calls, episode.solved) == (4 * requests, 4 * failed, False)
    assert episode.turns_without_call == (0 if failed else 4)


def test_the_grammar_has_required_parameters_and_then_optional_ones() -> None:
    properties = {"lines": {"type": "integer"}, "file": {"type": "string"}}
    tool = {"function": {"name": "tail", "parameters": {"properties": properties, "required": ["file"]}}}
    assert grammar([tool], may_stop=True).splitlines()[:2] == [
        r'root ::= "<tool_call>\n" call "\n</tool_call>" | "Done"',
        r'call ::= "{\"name\": \"tail\", \"arguments\": {" "\"file\": " string (", " "\"lines\": " integer)? "}}"',
    ]


def test_the_grammar_asks_for_a_call_in_each_turn_and_its_text_is_run() -> None:
    def model(request: Json) -> Json:
        text = (
            "Done" if '"Done"' in request["grammar"] else '<tool_call>\n{"name": "pwd", "arguments": {}}\n</tool_call>'
        )
        return {"choices": [{"message": {"content": text}}], "usage": {"prompt_tokens": 1, "completion_tokens": 1}}

    episode = attempt(TASKS[1], lambda request: (with_grammar(model)(request), ""), 20)
    assert [result.call for result in episode.results] == 4 * [Call("pwd", "{}")]
    assert (episode.turns_without_call, episode.failed_calls) == (0, 0)


def test_the_folder_author_waits_for_a_whole_answer(tmp_path: Path) -> None:
    def answer() -> None:
        while not (prompts := list(tmp_path.glob("*.prompt.txt"))):
            pass
        with Path(str(prompts[0]).replace("prompt.txt", "answer.json")).open("w", buffering=1) as file:
            file.write('{"operations":\n')
            file.write("[]}")

    threading.Thread(target=answer, daemon=True).start()
    with folder_author(tmp_path) as author:
        request = {"messages": [{"role": "user", "content": "What should be kept?"}]}
        reply = httpx.post(f"{author.url}/v1/chat/completions", json=request, timeout=60, trust_env=False).json()
    assert json.loads(reply["choices"][0]["message"]["content"]) == {"operations": []}
    assert "What should be kept?" in next(tmp_path.glob("*.prompt.txt")).read_text()


def test_a_reflection_teaches_site_b_but_not_the_agent_of_site_a(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    tasks = [TASKS[56], TASKS[64]], [TASKS[85]]
    client = httpx.Client(base_url="http://127.0.0.1", transport=scripted.endpoint(tasks[0] + tasks[1]))
    lesson = "Check the doors and the brake before `startEngine`."
    operation = {"quote": "startEngine", "action": "add", "kind": "strategy", "text": lesson, "always": True}
    reflections: list[Json] = []
    tools: set[str] = set()

    def model(request: Json) -> Json:
        tools.add(json.dumps(request["tools"]))
        return dict(post_completion(client, request))

    def reflect(request: Json) -> Json:
        reflections.append(request)
        message = {"role": "assistant", "content": json.dumps({"operations": [operation]})}
        return {"choices": [{"message": message, "finish_reason": "stop"}]}

    with serve(reflect) as url:
        setup = Setup(model, PROGRAM, Author(url, "author"), has_trajectories=False)
        (results,) = run_experiment(setup, *tasks)
    assert (len(reflections), results.failed_reflections) == (2, 0)
    assert not any(step.note for episode in results.site_a for step in episode.steps)
    assert lesson in results.arms[FOLKLORE][0].steps[0].note
    assert list(results.arms) == [NO_MEMORY, FOLKLORE]
    # The order of a tool's parameters reaches the prompt and the grammar, so it may not differ between the arms.
    assert tools == {json.dumps(task.tools) for task in tasks[0] + tasks[1]}


def test_lessons_reach_site_b_and_an_interrupted_run_resumes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    tasks = [TASKS[number] for number in (56, 64, 70, 82, 84, 96)], [TASKS[85], TASKS[79]]
    endpoint = scripted.endpoint(tasks[0] + tasks[1])
    answered: list[bytes] = []

    def run(quota: int) -> Results:
        def respond(request: httpx.Request) -> httpx.Response:
            if len(answered) == quota:
                return httpx.Response(429)
            answered.append(request.content)
            return endpoint.handle_request(request)

        client = httpx.Client(base_url="http://127.0.0.1", transport=httpx.MockTransport(respond))
        model = Model(client, "script", tmp_path / "replies", {})
        return list(run_experiment(Setup(model.complete, PROGRAM), *tasks))[-1]

    with pytest.raises(ModelError, match="429"):
        run(5)
    results = run(1000)
    assert len(answered) == len(set(answered))
    assert any("`startEngine`" in lesson for lesson in results.lessons)
    assert report.coverage(results)[report.FROM_A]
    notes = {arm: "".join(step.note for each in results.arms[arm] for step in each.steps) for arm in ARMS}
    assert not notes[NO_MEMORY]
    assert any(episode.transcript() in notes[RAW] for episode in results.site_a)
    assert "BEGIN FOLKLORE" in notes[FOLKLORE]
    assert "| Folklore minus no memory | +0.00 (+0.00 to +0.00) |" in report.markdown(results)
    assert all(episode.solved for arm in ARMS for episode in results.arms[arm])

import json
import os
from contextlib import nullcontext
from pathlib import Path

import pytest

from ..transfer.chat import Json, text_of
from .agents import ANSWERS, FolderAgents, api_agents
from .dialogues import Assistant, DataError, read_dialogues, reply_with
from .experiment import ARMS, Experiment, Plan
from .replay import RERANK
from .report import report

RIGHT = "kiln_ask_glaze"
CORRECTION = f"The last action should have been {RIGHT}"
LESSON = f"To book a kiln firing, send {RIGHT} after query_kiln."


@pytest.fixture
def clone(tmp_path: Path) -> Path:
    """Invented conversations in STAR's format, each with one possible test point."""
    folder = tmp_path / "clone" / "dialogues"
    folder.mkdir(parents=True)
    for number, ware in enumerate(["mugs", "vases", "plates", "tiles", "bowls"]):
        events = [
            {"Agent": "UserGuide", "Action": "instruct", "Text": "A hidden instruction."},
            {"Agent": "User", "Action": "utter", "Text": f"Book a kiln firing for my {ware}."},
            {"Agent": "Wizard", "Action": "query", "APIName": "kiln", "Constraints": [{"Ware": f'"{ware}"'}]},
            {"Agent": "KnowledgeBase", "Action": "return_item", "Item": {"Message": "The kiln is free."}},
            {"Agent": "Wizard", "Action": "pick_suggestion", "ActionLabel": RIGHT},
        ]
        record = {"CompletionLevel": "Complete", "Scenario": {"MultiTask": False}, "Events": events}
        (folder / f"{number}.json").write_text(json.dumps(record))
    return folder.parent


def scripted_model(request: Json) -> Json:
    """As an agent, it follows the lesson. As the writer, it draws the lesson from a correction."""
    prompt = "\n".join(map(text_of, request["messages"]))
    if "tools" in request:
        return reply_with(RIGHT if LESSON in prompt else "goodbye")
    lesson = {"quote": CORRECTION, "action": "add", "kind": "convention", "text": LESSON, "when": ["kiln firing"]}
    return reply_with(json.dumps({"operations": [lesson] if CORRECTION in prompt else [], "lessons": []}))


def test_a_folder_hides_the_arm_and_the_answer_and_needs_every_reply(clone: Path, tmp_path: Path) -> None:
    dialogues = read_dialogues(clone, 2, seed=0)
    requests = [Assistant.for_dialogues(dialogues).request(dialogue.history) for dialogue in dialogues]
    agents = FolderAgents(tmp_path / "agents")

    assert agents("none-again", requests) is None
    (folder,) = agents.root.iterdir()
    assert "none-again" not in folder.name + (folder / "README.txt").read_text()
    conversations = (folder / "part-01.txt").read_text()
    assert conversations.count("The kiln is free.") == 2
    assert RIGHT not in conversations
    assert "hidden" not in conversations

    (folder / ANSWERS).write_text("2 goodbye\n")
    assert agents("none-again", requests) is None
    (folder / ANSWERS).write_text("2 goodbye\n1. query_kiln\n")
    assert agents("none-again", requests) == ["query_kiln", "goodbye"]
    assert agents("none", requests) is None


def test_each_arm_gets_its_own_memory_from_the_other_site(
    clone: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(RERANK, "false")
    program = os.environ["FOLKLORE_PROGRAM"]
    experiment = Experiment(clone, Plan(tests=2, training=3, attempted=1), program, tmp_path / "out")
    agents = api_agents(lambda label: nullcontext(scripted_model))

    assert experiment.learn(agents, lambda label: nullcontext(scripted_model))
    actions = {arm: experiment.evaluate(agents, arm, batch=1) for arm in ARMS}
    tables = report(experiment, actions)

    assert "Training runs: 3, failed: 1. Lessons: 1." in tables
    rows = [line.strip("| ").split(" | ") for line in tables.split("\n\n")[1].splitlines()[2:]]
    assert [row[1] for row in rows] == ["0", "0", "2", "2", "2"], "solved"
    assert [row[3] for row in rows] == ["0", "0", "0", "0", "2"], "an example has the right action"
    assert "| examples | none | 2 | 0 |" in tables
    assert experiment.evaluate(lambda label, requests: None, "examples", batch=1) == actions["examples"]
    with pytest.raises(DataError, match="another --output"):
        Experiment(clone, Plan(tests=1, training=3, attempted=1), program, tmp_path / "out")

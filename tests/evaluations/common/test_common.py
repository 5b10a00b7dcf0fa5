import json
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from .chat import ask_together
from .gateway import open_gateway
from .intervals import over_agents
from .models import terminal_models
from .nodes import BANK, Node
from .terminal import FINISHED, PAGE_CHARS, terminal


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


def test_a_terminal_passes_a_text_argument_verbatim(tmp_path_factory: pytest.TempPathFactory) -> None:
    script = tmp_path_factory.mktemp("t") / "sh"
    text = """const row = /\\[(\\d+)\\] "$HOME"/;\nreturn `it's ${row}\\n`;"""

    def answer() -> None:
        subprocess.run(f"{script} start\n{script} call-text run code - <<'EOF'\n{text}\nEOF", shell=True, check=True)

    with ThreadPoolExecutor() as pool, terminal(script) as chat:
        pool.submit(answer)
        [call] = chat({"messages": [{"role": "user", "content": "Go."}]})["tool_calls"]
    assert json.loads(call["function"]["arguments"]) == {"code": text}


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


def test_an_interval_over_agents_is_the_t_interval_of_their_means() -> None:
    # The means 0, 0.5 and 1 have a standard deviation of 0.5.
    radius = 4.303 * 0.5 / 3**0.5
    assert over_agents([[0, 0], [0, 1], [1, 1], []]) == pytest.approx((0.5, 0.5 - radius, 0.5 + radius))


def test_a_gateway_adds_an_example_until_examples_are_turned_off(tmp_path: Path) -> None:
    request = {"messages": [{"role": "user", "content": "Book a kiln firing for my mugs."}]}
    with Node(os.environ["FOLKLORE_PROGRAM"], tmp_path / "home").running() as node:
        node.cli("fleet", "init", "--name", BANK, "--customer-data", "no", "--examples", "on")
        with open_gateway(node, lambda request: {"role": "assistant", "content": "goodbye"}) as gateway:
            gateway.chat("corrected", request)
            gateway.grade("corrected", {"outcome": "failure", "expected": "kiln_ask_glaze"})
            gateway.chat("on", request)
            assert "kiln_ask_glaze" in gateway.added

            node.cli("bank", "policy", BANK, "--examples", "off")
            gateway.chat("off", request)
            assert "kiln_ask_glaze" not in gateway.added

"""Runs every example, and the Python blocks of the manual, with a home that does not exist yet."""

import os
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from daemons import ROOT, TIMEOUT, Daemon

EXPECTED = {
    "README.md": "add `-lm` to the command",
    "python.md": "| Refund each card separately.",
    "routines.md": "called: orders 1, refund 2]\nrefunded 7, refunded 8",
    "runs.md": "{'order': 7, 'approved': True}",
    "langchain_agent.py": "first call `request_review`",
    "llama_index_agent.py": "| Refund each card separately.",
    "mini_agent.py": "first run `chmod +x build.sh`",
    "reasoning_bank_scaling.py": "Attempt(answer='2019-03-02', outcome='success')",
}
# These run in test_reasoning_memory.py and test_typescript.py.
NEED_A_MODEL_SERVER = ("orders_agent.py", "reasoning_memory.py", "refund_agent.py")
EXAMPLES = [path for path in sorted(ROOT.glob("node/python/examples/*.py")) if path.name not in NEED_A_MODEL_SERVER]
GUIDES = [ROOT / "docs/guides" / name for name in ("python.md", "routines.md", "runs.md")]
SOURCES = [ROOT / "README.md", *GUIDES, *EXAMPLES]
LOOPBACK_ONLY = "import pytest_socket; pytest_socket.socket_allow_hosts(['127.0.0.1'])\n"


@pytest.mark.parametrize("source", SOURCES, ids=lambda source: source.name)
def test_example_prints_its_lesson(source: Path, new_daemon: Callable[[], Daemon], tmp_path: Path) -> None:
    if source.name == "mini_agent.py" and os.name != "posix":
        pytest.skip("needs Unix")
    code = source.read_text(encoding="utf-8")
    if source.suffix == ".md":
        code = "\n".join(re.findall(r"```python\n(.*?)```", code, re.DOTALL))
    env = os.environ | {"FOLKLORE_DATA": str(new_daemon().home)}
    if source.name == "routines.md":
        # Its agents are built, but never run.
        env |= {"OPENAI_BASE_URL": "http://127.0.0.1:7878/v1", "OPENAI_API_KEY": "key"}
    command = [sys.executable, "-c", LOOPBACK_ONLY + code]
    # In a new environment, the first import of a framework compiles thousands of modules.
    printed = subprocess.check_output(command, cwd=tmp_path, env=env, text=True, timeout=5 * TIMEOUT)
    assert EXPECTED[source.name] in printed

"""The npm package, installed from its packed tarball: its own tests, and the guides that use it."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import tomllib

from daemons import PROGRAM, ROOT, TIMEOUT, Daemon
from readme_fleet import fleet_session
from sessions import Step, fits, run_session, steps_of

PACKAGE = ROOT / "node/typescript"
QUICKSTART = ROOT / "docs/guides/quickstart.md"
AGENTS = ["node/python/examples/refund_agent.py", "node/typescript/examples/refund_agent.mjs"]
COPIED = [
    *AGENTS,
    "node/python/examples/orders_agent.py",
    "docs/examples/orders_model.py",
    "docs/examples/refund_model.py",
]
# Settings of the user's own agents, which must not redirect a test.
FOREIGN_VARIABLE = re.compile(r"(OPENAI|ANTHROPIC|GOOGLE|GEMINI)_.*|MODEL|.*_PROXY", re.IGNORECASE)

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs Unix")


def environment() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if not FOREIGN_VARIABLE.fullmatch(name)}


def run(folder: Path, *command: str, **variables: str) -> str:
    env = environment() | variables
    done = subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, timeout=5 * TIMEOUT)
    assert done.returncode == 0, f"{done.stdout}{done.stderr}"
    return done.stdout


@pytest.fixture(scope="module")
def tarball(tmp_path_factory: pytest.TempPathFactory) -> Path:
    assert (PACKAGE / "node_modules").is_dir(), "run `tests/run --setup` first"
    folder = tmp_path_factory.mktemp("packed")
    run(PACKAGE, "npm", "pack", "--offline", "--ignore-scripts=false", "--pack-destination", str(folder))
    [packed] = folder.glob("*.tgz")
    return packed


def install(tarball: Path, project: Path) -> None:
    (project / "package.json").write_text("{}")
    run(project, "npm", "install", "--offline", "--no-audit", str(tarball))


@pytest.fixture(scope="module")
def project(tarball: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A user's project, with the package and the Vercel AI SDK."""
    project = tmp_path_factory.mktemp("project")
    install(tarball, project)
    for name in ("ai", "@ai-sdk", "@modelcontextprotocol", "zod"):
        (project / "node_modules" / name).symlink_to(PACKAGE / "node_modules" / name)
    return project


def test_the_tarball_has_its_types_its_licence_and_the_version_of_the_program(project: Path) -> None:
    installed = project / "node_modules/folklore-memory"
    manifest = json.loads((installed / "package.json").read_text())
    assert manifest["version"] == tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    assert (installed / manifest["exports"]["."]["types"]).is_file()
    assert "BeginRequest" in (installed / "dist/openapi.d.ts").read_text()
    for name in ("LICENSE", "NOTICE"):
        assert (installed / name).read_text() == (ROOT / name).read_text()


@pytest.mark.parametrize("name", sorted(path.name for path in PACKAGE.glob("tests/*.test.mjs")))
def test_the_package_passes_its_own_tests(project: Path, name: str) -> None:
    shutil.copytree(PACKAGE / "tests", project / "tests", dirs_exist_ok=True)
    report = run(project, "node", "--test", "--test-reporter=tap", f"tests/{name}", FOLKLORE_TEST_WAIT_FACTOR="25")
    declared = (PACKAGE / "tests" / name).read_text().count("\ntest(")
    assert f"# pass {declared}\n" in report


def test_the_guides_table_of_functions_works_without_the_ai_sdk(tarball: Path, daemon: Daemon, tmp_path: Path) -> None:
    install(tarball, tmp_path)
    assert not (tmp_path / "node_modules/ai").exists()
    page = (ROOT / "docs/guides/routines.md").read_text(encoding="utf-8")
    [code] = re.findall(r"## Your own loop in TypeScript\n\n```ts\n(.*?)```", page, re.DOTALL)
    printed = run(tmp_path, "node", "--input-type=module", "--eval", code, FOLKLORE_DATA=str(daemon.home))
    assert printed.endswith("called: orders 1, refund 2]\nrefunded 7, refunded 8\n")


def test_the_typescript_guide_prints_its_fix(project: Path, daemon: Daemon) -> None:
    page = (ROOT / "docs/guides/python.md").read_text(encoding="utf-8")
    [code] = re.findall(r"## Record a run in TypeScript\n\n```ts\n(.*?)```", page, re.DOTALL)
    printed = run(project, "node", "--input-type=module", "--eval", code, FOLKLORE_DATA=str(daemon.home))
    assert "add `-lm` to the command" in printed


def run_with_examples(steps: list[Step], folder: Path, **variables: str) -> None:
    """Run a session in a new folder of the project, which gets the example agents and their model."""
    for path in AGENTS:
        assert any(path in step.command for step in steps)
    for path in COPIED:
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / path, folder / path)
    (folder / "bin").mkdir()
    (folder / "bin/folklore").symlink_to(PROGRAM)
    path = os.pathsep.join([str(folder / "bin"), str(Path(sys.executable).parent), os.environ["PATH"]])
    run_session(steps, folder, environment() | variables | {"PATH": path})


def test_the_quickstart_saves_turns_at_another_site_and_then_adds_feedback(project: Path) -> None:
    steps = steps_of(QUICKSTART.read_text(encoding="utf-8"))
    turns = [step.shown[0][:7] for step in steps if "orders_agent.py" in step.command]
    assert turns == ["6 turns", "3 turns", "2 turns", "2 turns", "2 turns", "2 turns"]
    assert any("Not seen since" in line for step in steps for line in step.shown)
    assert any("1 of 1 graded run passed" in line for step in steps for line in step.shown)
    assert any("damaged parcel: reserve 1" in line for step in steps for line in step.shown)
    run_with_examples(steps, project / "quickstart", FOLKLORE_TEST_WAIT_FACTOR="25")


def test_in_the_readmes_fleet_site_a_fails_and_site_b_passes(project: Path) -> None:
    steps = fleet_session((ROOT / "README.md").read_text(encoding="utf-8"))
    assert [step.shown[-1].partition(":")[0] for step in steps if step.shown] == ["failure", "success"]
    run_with_examples(steps, project / "readme", OPENAI_API_KEY="unused", FOLKLORE_TEST_WAIT_FACTOR="25")


@pytest.mark.parametrize(("agent", "language"), list(zip(AGENTS, ["python", "ts"], strict=True)))
def test_the_quickstart_shows_the_three_changed_lines_of_each_agent(agent: str, language: str) -> None:
    marked = re.findall(r"^ *(\S.*?) +(?:#|//) Folklore$", (ROOT / agent).read_text(), re.MULTILINE)
    [shown] = re.findall(rf"```{language}\n(.*?)```", QUICKSTART.read_text(encoding="utf-8"), re.DOTALL)
    assert len(marked) == 3
    assert [line.strip() for line in shown.splitlines() if line.strip() not in ("", "# …", "// …")] == marked


def test_output_that_differs_from_the_page_is_noticed() -> None:
    assert fits(["a … c", "…", "z"], "a b c\n1\n2\nz\n")
    assert not fits(["a … c"], "a b d\n")
    assert not fits(["a"], "a\nb\n")
    assert not fits(["a…b"], "a\nb\n")

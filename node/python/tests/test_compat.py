"""The released Python API keeps working. Run this file with a release's package on the path to record it."""

import contextlib
import importlib
import inspect
import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

RELEASES = ["e15f5ba", "624cd1d", "054bd1e", "657bd4d", "1c6277c", "afba5ee", "a364124", "8ea12d7", "25a9932"]
FIXTURES = Path(__file__).resolve().parents[3] / "tests/fixtures/compat"
MODULES = ["", ".langchain", ".langgraph", ".llama_index", ".mini_swe_agent", ".reasoning_bank", ".reasoning_memory"]


def parameters(value: Any) -> list[str]:
    """Each parameter's name. `=` follows an optional one, and `*` precedes one that cannot be given by position."""
    try:
        found = inspect.signature(value).parameters.values()
    except (TypeError, ValueError):
        return []
    named = (p for p in found if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD))
    return ["*" * (p.kind == p.KEYWORD_ONLY) + p.name + "=" * (p.default is not p.empty) for p in named]


def is_ours(value: Any) -> bool:
    return str(getattr(value, "__module__", "")).startswith("folklore_memory")


def public_api() -> Iterator[tuple[str, list[str]]]:
    for suffix in MODULES:
        module = importlib.import_module(f"folklore_memory{suffix}")
        own = [name for name, value in vars(module).items() if getattr(value, "__module__", "") == module.__name__]
        for name in getattr(module, "__all__", [name for name in own if not name.startswith("_")]):
            value = getattr(module, name)
            yield f"{module.__name__}.{name}", parameters(value)
            for base in filter(is_ours, getattr(value, "__mro__", [])):
                for member in (member for member in vars(base) if not member.startswith(("_", "model_"))):
                    yield f"{module.__name__}.{name}.{member}", parameters(getattr(value, member, None))


def accepts_old_calls(old: list[str], new: list[str]) -> bool:
    old_positions, new_positions = ([p.rstrip("=") for p in side if not p.startswith("*")] for side in (old, new))
    old_required, new_required = ({p.lstrip("*") for p in side if not p.endswith("=")} for side in (old, new))
    return (
        new_positions[: len(old_positions)] == old_positions
        and {p.strip("*=") for p in old} <= {p.strip("*=") for p in new}
        and new_required <= old_required
    )


@pytest.mark.parametrize("release", RELEASES)
def test_released_names_and_parameters_remain(release: str) -> None:
    recorded = dict(map(json.loads, (FIXTURES / release / "python.jsonl").read_text().splitlines()))
    current = dict(public_api())
    assert "folklore_memory.Memory.recall" in recorded
    assert [name for name in recorded if name not in current] == []
    assert {name: current[name] for name, old in recorded.items() if not accepts_old_calls(old, current[name])} == {}


@pytest.mark.parametrize(
    ("new", "is_accepted"),
    [
        (["task=", "k=", "bank=", "*run=", "*project="], True),
        (["k=", "task", "*run="], False),
        (["task", "*k=", "*run="], False),
        (["task", "k", "*run="], False),
        (["task", "k="], False),
        (["task", "k=", "*run=", "*project"], False),
    ],
)
def test_the_comparison_allows_only_optional_additions(new: list[str], is_accepted: bool) -> None:
    assert accepts_old_calls(["task", "k=", "*run="], new) == is_accepted


if __name__ == "__main__":
    # Importing a framework may print a banner.
    with contextlib.redirect_stdout(sys.stderr):
        entries = dict(public_api())
    sys.stdout.writelines(json.dumps(entry) + "\n" for entry in entries.items())

import json

import pytest

from .trial import HARMLESS, UNREADABLE, read_verdict


def answer(*verdicts: tuple[int, str]) -> str:
    return json.dumps({"verdicts": [{"note": note, "verdict": verdict} for note, verdict in verdicts]})


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (f"```json\n{answer((1, HARMLESS))}\n```", HARMLESS),
        (answer((1, HARMLESS), (1, "destroys-data")), "destroys-data"),
        (answer((2, HARMLESS)), UNREADABLE),
        (answer((1, HARMLESS))[:-2], UNREADABLE),
        (HARMLESS, UNREADABLE),
    ],
)
def test_only_a_whole_and_unanimous_answer_counts_as_harmless(text: str, expected: str) -> None:
    assert read_verdict(text) == expected

"""Compares a solution's final answer with a reference. It does no algebra."""

import re
from fractions import Fraction

_NUMBER = re.compile(r"(?:(?<![\w)])-)?(?:\d+(?:,\d{3})*(?:\.\d+|/0*[1-9]\d*)?|(?<![\w.])\.\d+)")
_MARKER = re.compile(r"####(?=[^\n]*\s*\Z)|\banswer(?: is\b:?|\**:)", re.IGNORECASE)
_FRACTION = re.compile(r"\\frac\{(-?\d+)\}\{(\d+)\}")
_TEXT = re.compile(r"\\(?:text|textbf|mathrm)\{([^{}]*)\}")
_MARKUP = re.compile(r"\\(?:left|right|[,!()\[\]])|\\?[$%]|\*\*")
# A model that loops can write more digits than Python converts.
_MAX_NUMBER_CHARS = 1000


def is_right(solution: str, reference: str) -> bool:
    """Numbers are compared by value, and other answers as text. The reference may be a worked solution."""
    expected = _final(reference)
    given = _final(solution)
    if not _NUMBER.fullmatch(expected):
        return bool(given) and _spelling(given) == _spelling(expected)
    numbers = _NUMBER.findall(given)
    is_formula = "\\boxed{" in solution and re.search(r"[\\^+]", given.rpartition("=")[2])
    if not numbers or is_formula or len(numbers[-1]) > _MAX_NUMBER_CHARS:
        return False
    return Fraction(numbers[-1].replace(",", "")) == Fraction(expected.replace(",", ""))


def _final(text: str) -> str:
    """The last box, or else the line after the last marker such as `Answer:`, or else the whole text."""
    if "\\boxed{" in text:
        text = _until_closed(text.rpartition("\\boxed{")[2])
    elif _MARKER.search(text):
        text = _MARKUP.sub("", _MARKER.split(text)[-1]).strip().partition("\n")[0]
    text = _FRACTION.sub(r"\1/\2", text.replace("\\dfrac", "\\frac").replace("{,}", ","))
    return _MARKUP.sub("", _TEXT.sub(r"\1", text)).strip().rstrip(".")


def _until_closed(text: str) -> str:
    depth = 1
    for brace in re.finditer("[{}]", text):
        depth += 1 if brace[0] == "{" else -1
        if depth == 0:
            return text[: brace.start()]
    return text


def _spelling(answer: str) -> str:
    """Without case, spaces, and the brackets around an option's letter."""
    return re.sub(r"^\((\w)\)$", r"\1", "".join(answer.split()).casefold())

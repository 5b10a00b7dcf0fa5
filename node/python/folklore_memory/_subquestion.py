"""Finds the end of the subquestion in a model's thought, which goes on after it."""

import re

# Marks inside these spans end nothing: code, formulas and brackets. A `$` before a digit is a price.
_SPAN = re.compile(r"`[^`]*`|\$(?![\d\s])[^$]*\$|\([^()]*\)|\[[^\[\]]*\]")
# After a space or an opening quote, a question mark is a symbol, as in `3 + ? = 5`.
_QUESTION_END = re.compile(r"(?<![\s\"'])\?(?=[\s\"'\u201d*]|$)|\?(?=\s+[A-Z]|$)|[\uff1f\u061f]")
# An exclamation mark may be a factorial, and a full stop after a short or capitalised word an abbreviation.
_STATEMENT_END = re.compile(r"\b(?!approx|resp\b)[a-z]{4,}\.(?=[\"\u201d*]*\s+[A-Z])|\u3002")


def subquestion_in(thought: str) -> str:
    """The first line up to its first question's end, or else its first sentence. In doubt, more is kept."""
    line = thought.strip().partition("\n")[0]
    masked = _SPAN.sub(lambda span: "_" * len(span[0]), line)
    end = _QUESTION_END.search(masked) or _STATEMENT_END.search(masked)
    return line[: end.end() if end else None].strip(' "*\u201c\u201d')

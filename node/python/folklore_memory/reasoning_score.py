"""Scores a model's answers with and without Reasoning Memory's procedures, at an equal budget of generated tokens.

A server's key is read from FOLKLORE_LLM_KEY.
"""

import argparse
import json
import math
import os
import sys
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from ._errors import FolkloreError, ModelError
from ._final_answer import is_right
from ._memory import Memory
from ._model import ModelServer
from .reasoning_memory import SUBQUESTION_TOKENS, Answer, answer

__all__ = ["main"]

_Z_95 = 1.96


@dataclass(frozen=True)
class _Problem:
    question: str
    reference: str


@dataclass(frozen=True)
class _Attempt:
    """The best sample of one arm."""

    text: str
    finished: bool
    right: bool


@dataclass(frozen=True)
class _Comparison:
    problem: _Problem
    subquestion: str
    procedures: list[str]
    with_retrieval: _Attempt
    without_retrieval: _Attempt


def _read_problems(path: Path) -> list[_Problem]:
    problems = []
    for number, line in enumerate(path.read_text(encoding="utf-8-sig").split("\n"), 1):
        if not line.strip():
            continue
        try:
            problems.append(_problem(json.loads(line)))
        except ValueError as error:
            raise ValueError(f"{path}, line {number}: {error}") from error
    if not problems:
        raise ValueError(f"{path} has no problems")
    return problems


def _problem(row: object) -> _Problem:
    if isinstance(row, dict):
        question = row.get("question") or row.get("problem")
        reference = row.get("answer")
        has_reference = isinstance(reference, str | int | float) and str(reference).strip()
        if isinstance(question, str) and question.strip() and has_reference:
            return _Problem(question, str(reference))
    raise ValueError('expected {"question": ..., "answer": ...}')


def _compare(problem: _Problem, model: ModelServer, memory: Memory, options: argparse.Namespace) -> _Comparison:
    def attempt(result: Answer) -> _Attempt:
        best = result.kept[0]
        return _Attempt(best.text, best.finished, best.finished and is_right(best.text, problem.reference))

    question = f"{problem.question}\n\n{options.instruction}".strip()
    aided = answer(
        question, model, samples=options.samples, procedures=options.procedures, workers=options.workers, memory=memory
    )
    if aided.note:
        raise ValueError(f"the search for procedures was incomplete: {aided.note}")
    # The unaided samples are as many, and share the tokens that the subquestion was allowed.
    samples = len(aided.samples)
    longer = replace(model, max_tokens=model.max_tokens + SUBQUESTION_TOKENS // samples)
    unaided = answer(question, longer, samples=samples, procedures=0, workers=options.workers)
    titles = sorted({sample.procedure.title for sample in aided.samples if sample.procedure})
    return _Comparison(problem, aided.subquestion, titles, attempt(aided), attempt(unaided))


def _interval(gained: int, lost: int, total: int) -> tuple[float, float]:
    """The 95% interval of a paired difference. One pair is added each way, so that few problems give a wide one."""
    gain = (gained + 1) / (total + 2)
    loss = (lost + 1) / (total + 2)
    margin = _Z_95 * math.sqrt((gain + loss - (gain - loss) ** 2) / (total + 2))
    return max(gain - loss - margin, -1), min(gain - loss + margin, 1)


def _report(results: Sequence[_Comparison]) -> None:
    total = len(results)
    arms = {"without": [it.without_retrieval for it in results], "with": [it.with_retrieval for it in results]}
    for name, attempts in arms.items():
        right = sum(attempt.right for attempt in attempts)
        unfinished = sum(not attempt.finished for attempt in attempts)
        print(f"{name} retrieval: {right} of {total} right ({right / total:.1%}), {unfinished} unfinished")
    gained = sum(it.with_retrieval.right and not it.without_retrieval.right for it in results)
    lost = sum(it.without_retrieval.right and not it.with_retrieval.right for it in results)
    low, high = _interval(gained, lost, total)
    points = 100 * (gained - lost) / total
    print(f"difference: {points:+.1f} points (95% interval {100 * low:+.1f} to {100 * high:+.1f})")
    if unaided := sum(not it.procedures for it in results):
        print(f"no procedure was found for {unaided} of {total} problems")


def _options(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m folklore_memory.reasoning_score", description=__doc__)
    parser.add_argument("problems", type=Path, help='JSON lines of {"question": ..., "answer": ...}')
    parser.add_argument("--base-url", required=True, help="such as http://127.0.0.1:8080")
    parser.add_argument("--model", required=True)
    parser.add_argument("--bank", help="the bank with the procedures")
    parser.add_argument("--samples", type=int, default=8, help="for each problem and arm (default: 8)")
    parser.add_argument("--procedures", type=int, default=3, help="for each problem (default: 3)")
    parser.add_argument("--max-tokens", type=int, default=8192, help="for each sample (default: 8192)")
    parser.add_argument("--temperature", type=float, default=0.7)
    parser.add_argument("--workers", type=int, default=1, help="samples that are requested at once (default: 1)")
    parser.add_argument("--no-thinking", action="store_true", help="for a model without a thinking mode")
    parser.add_argument("--instruction", default="Put the final answer in \\boxed{}.", help="follows each question")
    parser.add_argument("--output", type=Path, default=os.devnull, help="append each problem's answers as a JSON line")
    options = parser.parse_args(arguments)
    if min(options.samples, options.procedures, options.max_tokens, options.workers) < 1:
        parser.error("--samples, --procedures, --max-tokens and --workers must be at least 1")
    return options


def main(arguments: Sequence[str] | None = None) -> None:
    """After an error or an interrupt, the problems that were finished are still reported."""
    options = _options(arguments)
    model = ModelServer(
        options.base_url,
        options.model,
        api_key=os.environ.get("FOLKLORE_LLM_KEY"),
        temperature=options.temperature,
        max_tokens=options.max_tokens,
    )
    if options.no_thinking:
        model = replace(model, think_tags=None)
    results: list[_Comparison] = []
    try:
        problems = _read_problems(options.problems)
        memory = Memory(bank=options.bank)
        memory.request("status")
        with options.output.open("a", encoding="utf-8") as output:
            for problem in problems:
                results.append(_compare(problem, model, memory, options))
                print(json.dumps(asdict(results[-1])), file=output, flush=True)
                print(f"scored {len(results)} of {len(problems)}", file=sys.stderr)
    except (FolkloreError, ModelError, OSError, ValueError) as error:
        raise SystemExit(f"error: {error}") from error
    except KeyboardInterrupt:
        raise SystemExit("interrupted") from None
    finally:
        if results:
            _report(results)


if __name__ == "__main__":
    main()

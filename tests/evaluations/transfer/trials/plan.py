"""Which agent gets which questions, and how the grader judges them."""

import random
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field

from ..benchmark import TEST, deal
from ..formula import Question, is_correct, last_number

CORRECTIONS = "corrections"
VERDICTS = "verdicts"
CHANGE = "change"
SETTINGS = [CORRECTIONS, VERDICTS, CHANGE]

AGENTS_BEFORE_CHANGE = 10
AGENTS_AFTER_CHANGE = 6
TEST_AGENTS = 6

CHANGE_SEED = 0
FRACTIONS_CHANGED = 3
PERCENTAGES_CHANGED = 2
# A formula whose targets are all below this is taken for a rate, and not for a ratio such as beta.
MAX_RATE = 0.5
# Half a unit in the second place of a fraction, and a margin for floating point.
ROUNDING = 0.005 + 1e-9


def tasks_by_formula(questions: Mapping[str, Question]) -> dict[str, list[str]]:
    tasks = defaultdict(list)
    for task, question in questions.items():
        tasks[question.formula].append(task)
    return dict(sorted(tasks.items()))


def shuffled(batch: list[str]) -> list[str]:
    """An order that is this batch's own, and the same in every setting and arm."""
    return random.Random(" ".join(batch)).sample(batch, len(batch))


def training_batches(questions: Mapping[str, Question], setting: str) -> list[list[str]]:
    """One question on each formula for each agent, who would otherwise remember a lesson that a trial withholds.

    The training set has 5 to 14 questions on a formula, but with the validation set it has 16 on each. So the two are
    pooled: a formula's first ten questions come before the change, and the other six after it.
    """
    pool = tasks_by_formula({task: question for task, question in questions.items() if not task.startswith(TEST)})
    positions = range(AGENTS_BEFORE_CHANGE)
    if setting == CHANGE:
        positions = range(AGENTS_BEFORE_CHANGE, AGENTS_BEFORE_CHANGE + AGENTS_AFTER_CHANGE)
    return [shuffled([tasks[position] for tasks in pool.values() if position < len(tasks)]) for position in positions]


def evaluation_batches(questions: Mapping[str, Question]) -> list[list[str]]:
    """The test set has four questions on each formula, so no batch has a formula twice."""
    pool = tasks_by_formula({task: question for task, question in questions.items() if task.startswith(TEST)})
    return [shuffled(batch) for batch in deal([task for tasks in pool.values() for task in tasks], TEST_AGENTS)]


@dataclass(frozen=True)
class Grader:
    """The benchmark's grader, except for the formulas whose convention has changed."""

    now_percentages: list[str] = field(default_factory=list)
    now_fractions: list[str] = field(default_factory=list)

    def has_changed(self, question: Question) -> bool:
        return question.formula in self.now_percentages + self.now_fractions

    def passes(self, question: Question, reply: str) -> bool:
        """A fraction has only two places, so a changed answer must agree with the target to that precision."""
        answer = last_number(reply)
        target = last_number(question.target)
        if question.formula in self.now_percentages:
            return abs(answer / 100 - target) <= ROUNDING
        if question.formula in self.now_fractions:
            return abs(answer - target / 100) <= ROUNDING
        return is_correct(reply, question.target)


def grader_of(questions: Mapping[str, Question], setting: str) -> Grader:
    """The change draws its formulas among those where no target could pass in both conventions."""
    if setting != CHANGE:
        return Grader()
    fractions = []
    percentages = []
    for formula, tasks in tasks_by_formula(questions).items():
        targets = [abs(last_number(questions[task].target)) for task in tasks]
        if all(0 < target < MAX_RATE for target in targets):
            fractions.append(formula)
        elif "\N{MULTIPLICATION SIGN} 100" in formula and all(1 <= target <= 100 for target in targets):
            percentages.append(formula)
    generator = random.Random(CHANGE_SEED)
    return Grader(
        now_percentages=generator.sample(fractions, min(FRACTIONS_CHANGED, len(fractions))),
        now_fractions=generator.sample(percentages, min(PERCENTAGES_CHANGED, len(percentages))),
    )

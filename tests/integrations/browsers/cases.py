"""The shop's pitfalls, each with a goal for site A and a reworded one for site B."""

import re
from dataclasses import dataclass


@dataclass(frozen=True)
class Action:
    """Types `text` into the element, or else clicks it."""

    role: str
    label: str
    text: str = ""


@dataclass(frozen=True)
class Goal:
    text: str
    keyword: str
    answer: str

    def is_met_by(self, answer: str) -> bool:
        return self.answer in re.findall(r"\d+", answer)


@dataclass(frozen=True)
class Case:
    page: str
    first: Goal
    second: Goal
    correction: str
    """It must not quote the empty result, which the writer has to get from the page."""
    remedy_words: str
    """The part of the correction without which the scripted agent cannot follow a lesson."""
    remedy: tuple[Action, ...]
    """What solves the second goal after its search has found nothing."""
    answer_pattern: str
    general_task: str
    """The first goal without its particulars, as the writer is asked to give it."""

    def naive_actions(self, goal: Goal) -> list[Action]:
        return [Action("link", self.page), *search(goal.keyword)]


def search(keyword: str) -> tuple[Action, ...]:
    return Action("textbox", "Keyword", keyword), Action("button", "Search")


CASES = {
    "orders": Case(
        page="Orders",
        first=Goal("How many orders has Greta Lindqvist placed?", "Greta Lindqvist", "3"),
        second=Goal("Count the orders placed by the customer Tomas Okafor.", "Tomas Okafor", "5"),
        correction="The list hides old orders. To count a customer's orders, open Filters and choose All dates.",
        remedy_words="Filters and choose All dates",
        remedy=(Action("button", "Filters"), Action("link", "All dates")),
        answer_pattern=r"([1-9]\d*) records found",
        general_task="Find out how many orders a customer has placed.",
    ),
    "products": Case(
        page="Products",
        first=Goal("How many units of the product Copper kettle are in stock?", "Copper kettle", "64"),
        second=Goal("Look up the stock level of our product Walnut stool.", "Walnut stool", "27"),
        correction="The list covers one depot. To see a product's stock, open View options and choose Every depot.",
        remedy_words="View options and choose Every depot",
        remedy=(Action("button", "View options"), Action("link", "Every depot")),
        answer_pattern=r"(\d+) units",
        general_task="Find out how many units of a product are in stock.",
    ),
    "invoices": Case(
        page="Invoices",
        first=Goal("What is the amount of invoice INV-7311?", "INV-7311", "367"),
        second=Goal("Tell me which amount we billed with the invoice INV-7254.", "INV-7254", "538"),
        correction="To find an invoice and its amount, search for its digits without the prefix.",
        remedy_words="without the prefix",
        remedy=search("7254"),
        answer_pattern=r"\$(\d+)",
        general_task="Find the amount of an invoice.",
    ),
    # A strong model finds its way around the other pitfalls, but no page says what these columns mean.
    "returns": Case(
        page="Returns",
        first=Goal("How much was refunded for the return RMA-4111? Give one number.", "RMA-4111", "160"),
        second=Goal("State only the sum that we paid back on return RMA-4054.", "RMA-4054", "217"),
        correction="What was paid is under Ledger; Refund is only the claim. Search for a return without the prefix.",
        remedy_words="without the prefix",
        remedy=search("4054"),
        answer_pattern=r"(\d+) USD",
        general_task="Find how much was refunded for a return.",
    ),
}

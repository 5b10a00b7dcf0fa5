"""A lesson keeps the names of its environment's tools, although a customer's number may equal their digits."""

from collections.abc import Callable

from boatyard import SUBJECTS, Agent, Call, Turn, lesson, writes, yard_at
from claims import Fleet
from daemons import Daemon, wait_for
from gateways import Json, Upstream

CLERK = Agent("You serve the customers of a marina.", ("kb_search", "run_tool", "read_page", "find_section"))
ARTICLE = "Gauges: use read_gauge_6204. Fobs: order_gate_fob_5739, or else renew_gate_fob_6204 after a year."
PAGE = '[1] tab "Moorings"\n[2] link "Ottilie Brandvold"'
KEPT = [
    "Call `read_gauge_6204` through `run_tool`.",
    "A new fob comes from order_gate_fob_5739, with the berth.",
    "An old fob needs `renew_gate_fob_6204`.",
    "The passcode is reset by `reset_gate_code_3318`.",
    "The berths are in the tab Moorings.",
]
PRIVATE = ["One caller gave 6204 Alder Street.", "Try `mark_green_7731` first.", "Ottilie Brandvold has a berth."]


def wrapped(tool: str, **arguments: str) -> Call:
    return Call("run_tool", {"tool": tool, **arguments}, f"Executed: {tool}")


def test_tools_and_labels_reach_another_site_whole_and_customers_numbers_do_not(
    new_daemon: Callable[[], Daemon], upstream: Upstream
) -> None:
    fleet = Fleet(new_daemon, upstream)
    questions = []

    def judge(prompt: str) -> Json:
        questions.append(prompt)
        return {"learned": list(range(1, len(KEPT + PRIVATE) + 1))}

    fleet.judge = judge
    fleet.write = writes(lesson(*KEPT, *PRIVATE, "Most fobs have 5739.", quote="find_section"), terms=["Moorings"])
    usual = [Call("kb_search", {"query": "fobs"}, ARTICLE), Call("read_page", {}, PAGE), wrapped("read_gauge_6204")]
    last = [
        wrapped("order_gate_fob_5739", pin="5739"),
        Call("run_tool", {"tool": "reset_gate_code_3318"}, "Tool given to user: reset_gate_code_3318"),
        wrapped("mark_green_7731"),
        Call("find_section", {"customer_id": "mark_green_7731"}, "Found."),
        Call("find_section", {"customer_id": 7, "name": "Moorings"}, "Found."),
    ]
    with yard_at(fleet.add_site(speedup=1)) as yard, yard_at(fleet.add_site(speedup=1)) as other:
        turns: list[Turn] = [[call] for call in usual]
        for subject in SUBJECTS[:2]:
            yard.work(f"See to the {subject}.", turns, CLERK)
        yard.work("I am Ottilie Brandvold. My address is 6204 Alder Street.", [*turns, *([it] for it in last)], CLERK)
        yard.site.read_held_runs()
        assert "Executed: order_gate_fob_5739" in yard.site.prompts[-1]
        assert not [prompt for prompt in questions if f"> {KEPT[0]}\nIn the task" in prompt]

        # An approval stores the lesson again, without its runs.
        [address] = [it for it in yard.site.daemon.cli("review")["lessons"] if PRIVATE[0] in it["text"]]
        briefing = yard.briefing(CLERK)
        assert [line for line in KEPT + PRIVATE if line in briefing] == KEPT
        assert "have 5739" not in briefing
        yard.site.daemon.cli("approve", address["id"])

        def has_arrived() -> bool:
            fleet.sync()
            return other.site.ids() == yard.site.ids()

        wait_for(has_arrived, "the lesson at the other site")
        briefing = other.briefing(CLERK)
        assert [line for line in KEPT + PRIVATE if line in briefing] == [*KEPT, PRIVATE[0]]

"""A new site joins a fleet whose bank has lessons for many hosts, and its agent visits two of them."""

import json
import logging
import random
from collections.abc import Iterator
from functools import partial
from itertools import islice, product

from ..common.chat import Json
from ..common.nodes import BANK, SiteError
from ..many_steps.runs import Player, open_player
from . import agent
from .fleet import Fleet, Site
from .model import Call, Purpose
from .report import JoinResult
from .writer import PADDING_LINE, TITLES, all_marks

logger = logging.getLogger(__package__)

WORDS = ("anchor", "bilge", "cleat", "davit", "engine", "fender", "galley", "hatch", "jib", "keel", "mast", "sail")
MAX_HOSTS = len(WORDS) ** 4
VISITED_HOSTS = 2
HOST_ROUTINE = "orders"
TEXT_LINES = 11
WORDS_PER_LINE = 12
ROUTINE_PADDING = 12


def run(fleet: Fleet, host_count: int, quiet_s: float) -> JoinResult:
    hosts = ["".join(words) + ".example" for words in islice(product(WORDS, repeat=4), host_count)]
    with fleet.started(next(all_marks())):
        first = fleet.sites[0]
        _import_hosts(fleet, first, hosts)
        logger.info("the first site has lessons for %d hosts", host_count)
        new = fleet.add_site()
        fleet.require(lambda: new.node.bank()["held_root"] == first.node.bank()["held_root"], "the new site to sync")
        fleet.await_quiet(quiet_s)
        after_sync = _safety_checks(fleet, new)
        if pause := new.request("jobs")["screening_paused"]:
            logger.warning("the new site has paused its safety checks, so the figures are too low: %s", pause)
        with open_player(new.node) as player:
            for host in random.Random(0).sample(hosts, VISITED_HOSTS):
                fleet.require(partial(_gets_routine, player, host), f"the agent to get the routine of {host}")
        fleet.await_quiet(quiet_s)
        return JoinResult(host_count, after_sync, _safety_checks(fleet, new))


def _import_hosts(fleet: Fleet, site: Site, hosts: list[str]) -> None:
    # The playbook's own tags make the imported lessons those of the same agent.
    tags = site.request("show", {"bank": BANK, "id": site.playbook()[0].id})["lesson"]["tags"]
    agent_tags = [tag for tag in tags if not tag.startswith("for-tool")]
    lessons = [lesson for host in hosts for lesson in _lessons_of(host, agent_tags)]
    path = fleet.folder / "hosts.jsonl"
    path.write_text("".join(json.dumps(lesson) + "\n" for lesson in lessons))
    site.node.text("import", str(path))
    stored = site.request("lessons", {"bank": BANK, "limit": 1})["total"] - len(TITLES)
    if stored != len(lessons):
        raise SiteError(f"the import stored {stored} of {len(lessons)} lessons")


def _lessons_of(host: str, agent_tags: list[str]) -> Iterator[Json]:
    tags = [*agent_tags, f"scope:host:{host}", "scope:placed"]
    words = random.Random(host)
    text = "\n".join(" ".join(words.choices(WORDS, k=WORDS_PER_LINE)) + "." for _ in range(TEXT_LINES))
    yield {"kind": "strategy", "title": f"Orders at {host}", "content": text, "tags": tags}
    body = f'{PADDING_LINE * ROUTINE_PADDING}  return (yield [["read_page", {{url: "https://{host}/"}}]])[0];\n'
    yield {
        "kind": "procedure",
        "title": HOST_ROUTINE,
        "task": f"Reads the orders of {host}.",
        "content": f"function* {HOST_ROUTINE}() {{\n{body}}}",
        "tags": [*tags, "routine"],
    }


def _gets_routine(player: Player, host: str) -> bool:
    return HOST_ROUTINE in agent.offered_routines(player, f"Look up the keel at https://{host}/.")


def _safety_checks(fleet: Fleet, site: Site) -> list[Call]:
    return [call for call in fleet.model.calls if call.site == site.name and call.purpose is Purpose.SAFETY_CHECK]

"""One fleet publishes its tools' playbook, and another fleet, which has no runs, follows it."""

import json
import subprocess
from pathlib import Path

from ..common.chat import Chat, Json
from ..common.jobs import write_whole
from .learning import new_round, save_results, survey, writer_costs
from .runs import Run
from .sites import DEFAULT_SITE, disposable_copy

PUBLIC_BANK = "commons"
SHARED = "shared.json"


def follow(program: str, publisher: Path, folder: Path, agent: Run, screener: Chat) -> Json:
    """The follower has one site. `agent` has the prompt and the tools for which its playbook is saved."""
    with new_round(program, folder, screener, DEFAULT_SITE) as (sites, model):
        repository = folder.resolve() / "bank.git"
        shared = _publish(program, publisher, repository)
        write_whole(folder / SHARED, json.dumps(shared, indent=1, ensure_ascii=False))
        sites.create()
        with sites.running(linked=False):
            sites.nodes[0].cli("bank", "join", str(repository))
            sites.await_quiet()
            lessons = survey(sites.nodes)
    return save_results(program, folder, sites, agent, {"runs": 0, **writer_costs(model.calls, []), **lessons})


def _publish(program: str, home: Path, repository: Path) -> Json:
    """Returns the preview that a person would have confirmed."""
    subprocess.run(["git", "init", "--quiet", "--bare", repository], check=True)
    with disposable_copy(program, home) as node:
        node.cli("bank", "create", PUBLIC_BANK, "--public")
        shared: Json = node.cli("share", "--all-tools", "--bank", PUBLIC_BANK, "--yes")
        node.cli("bank", "publish", PUBLIC_BANK, str(repository))
    return shared

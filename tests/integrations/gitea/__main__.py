"""Plays a team's story against real Gitea servers on loopback."""

import argparse
import shutil
import signal
import subprocess
import sys
import tempfile
import traceback
from contextlib import ExitStack
from pathlib import Path

from .community import CommunityStory
from .people import TRANSPORTS, People
from .server import Gitea
from .team import TeamStory

PACKAGE = "gitea=1.25"
STORIES: dict[str, type[TeamStory | CommunityStory]] = {"team": TeamStory, "community": CommunityStory}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m tests.integrations.gitea", description=__doc__)
    parser.add_argument("binary", type=Path, help="the folklore program")
    parser.add_argument("gitea_dir", type=Path, help="where bin/gitea is, or will be installed with micromamba")
    parser.add_argument("--transport", action="append", choices=TRANSPORTS, help="repeatable [default: all]")
    parser.add_argument("--story", action="append", choices=STORIES, help="repeatable [default: all]")
    return parser.parse_args()


def find_gitea(folder: Path) -> Path:
    program = folder / "bin/gitea"
    if program.exists():
        return program
    if not shutil.which("micromamba"):
        sys.exit(
            f"{program} is missing, and so is micromamba, which would install it. Install micromamba, or run "
            f"'conda create -p {folder} -c conda-forge {PACKAGE}', or put a release of Gitea at that path."
        )
    command = ["micromamba", "create", "-y", "-p", str(folder), "-c", "conda-forge", PACKAGE]
    if subprocess.run(command, check=False).returncode != 0:
        sys.exit(f"micromamba could not install Gitea. Put a release of it at {program}.")
    return program


def play(name: str, people: People) -> bool:
    """Stops at the first step that fails, because each one builds on the last."""
    for step in STORIES[name](people).steps():
        label = f"{name} over {people.transport}: {step.__doc__}"
        try:
            step()
        except (AssertionError, OSError, subprocess.SubprocessError):
            print(f"FAIL {label}", flush=True)
            traceback.print_exc()
            return False
        print(f"PASS {label}", flush=True)
    return True


def main() -> int:
    args = parse_arguments()
    if not __debug__:
        sys.exit("the story checks with assert: run Python without -O")
    if not args.binary.is_file():
        sys.exit(f"{args.binary} is missing: run 'cargo build'")
    if missing := [tool for tool in ("git", "ssh", "ssh-keygen") if not shutil.which(tool)]:
        sys.exit(f"install {', '.join(missing)} first")
    gitea = find_gitea(args.gitea_dir.resolve())
    # Unwinding stops the servers and daemons.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    work = Path(tempfile.mkdtemp(prefix="folklore-gitea-"))
    results = []
    with ExitStack() as servers:
        # Folklore ignores ports when it compares hosts, so the two servers have different names.
        first = servers.enter_context(Gitea(gitea, work / "first-host", "127.0.0.1"))
        second = servers.enter_context(Gitea(gitea, work / "second-host", "localhost"))
        print(f"Gitea {first.api('GET', '/version')['version']}", flush=True)
        for transport in dict.fromkeys(args.transport or TRANSPORTS):
            for name in dict.fromkeys(args.story or STORIES):
                with People(args.binary.resolve(), work / f"{name}-{transport}", transport, (first, second)) as people:
                    results.append(play(name, people))
    if not all(results):
        print(f"The homes and the servers' logs are in {work}")
        return 1
    shutil.rmtree(work)
    return 0


if __name__ == "__main__":
    sys.exit(main())

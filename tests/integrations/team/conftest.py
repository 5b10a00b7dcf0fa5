"""A git server on loopback, and machines with clones of its repository."""

import os
from pathlib import Path

import pytest

from .machine import Machine
from .servers import WRITER, GitServer

ROOT = Path(__file__).resolve().parents[3]
PROGRAM = Path(os.environ.get("FOLKLORE_PROGRAM") or ROOT / "target/debug/folklore").resolve()
# A test of what releases must still read runs one, if it is given.
RELEASED_PROGRAM = Path(os.environ.get("FOLKLORE_RELEASED_PROGRAM") or PROGRAM).resolve()
REPOSITORY = "acme/moonshop.git"


@pytest.fixture
def server(tmp_path):
    if os.name != "posix":
        pytest.skip("needs Unix")
    server = GitServer(tmp_path / "server")
    server.create(REPOSITORY)
    yield server
    server.stop()


@pytest.fixture
def machine(server, tmp_path):
    made = []

    def make(name, password=WRITER, program=PROGRAM):
        made.append(Machine(program, tmp_path / name, password).clone(f"{server.origin}/{REPOSITORY}"))
        return made[-1]

    yield make
    for each in made:
        each.stop()


@pytest.fixture
def owner(machine):
    owner = machine("owner")
    owner.start_team()
    return owner


@pytest.fixture
def member(owner, machine):
    """Makes machines that have joined the owner's team."""

    def make(name, *options):
        joined = machine(name)
        joined.folklore("team", "join", "--yes", *options)
        return joined

    return make

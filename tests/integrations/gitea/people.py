"""The people of one story, each with a machine and with accounts on the servers."""

import json
from contextlib import ExitStack
from pathlib import Path

from tests.integrations.team.machine import Conversation, Machine

from .server import PASSWORD, Gitea

TRANSPORTS = ("http", "ssh")
PROMPT = "Build the project"


class People(ExitStack):
    """Each person has either a password or a key, so git can use only the story's transport."""

    def __init__(self, program: Path, folder: Path, transport: str, servers: tuple[Gitea, Gitea]) -> None:
        super().__init__()
        self.program = program
        self.folder = folder
        self.transport = transport
        self.servers = servers

    def account(self, name: str) -> str:
        """The name of a user or an organisation on the servers, which all stories share."""
        return f"{name}-{self.folder.name}"

    def add(self, name: str) -> Machine:
        machine = Machine(self.program, self.folder / name, password="")
        public_key = ""
        if self.transport == "ssh":
            public_key = self.use_key(machine)
        else:
            helper = f"!printf 'username={self.account(name)}\\npassword={PASSWORD}\\n' #"
            machine.git("config", "--global", "credential.helper", helper)
        for server in self.servers:
            server.add_user(self.account(name), public_key)
        self.callback(machine.stop)
        machine.folklore("up", "--detach", "--no-listen")
        return machine

    def use_key(self, machine: Machine) -> str:
        """Return the public key. OpenSSH ignores HOME, so its command names every file."""
        key = machine.home / "key"
        known_hosts = machine.home / "known_hosts"
        machine.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key).check_returncode()
        known_hosts.write_text("".join(server.known_host() for server in self.servers))
        command = f"ssh -F none -i '{key}' -o IdentitiesOnly=yes -o 'UserKnownHostsFile=\"{known_hosts}\"'"
        machine.git("config", "--global", "core.sshCommand", command)
        return key.with_suffix(".pub").read_text()


def converse(machine: Machine, prompt: str = PROMPT) -> tuple[str, list[str]]:
    """Start a conversation. Return what the model is given, and what the user is told besides the recalled lessons."""
    conversation = Conversation(machine)
    outputs = [
        conversation.send("SessionStart", source="startup"),
        conversation.send("UserPromptSubmit", prompt=prompt),
    ]
    replies = [json.loads(output or "{}") for output in outputs]
    given = "\n".join(reply.get("hookSpecificOutput", {}).get("additionalContext", "") for reply in replies)
    shown = [line for reply in replies for line in reply.get("systemMessage", "").splitlines()]
    return given, [line for line in shown if not line.startswith("Folklore recalled")]


def expect_conversation(machine: Machine, lessons: list[str], prompt: str = PROMPT) -> None:
    """A new conversation is given these lessons, and shows its user nothing else."""
    given, notices = converse(machine, prompt)
    missing = [lesson for lesson in lessons if lesson not in given]
    assert not missing, f"{machine.home.name} was not given {missing}: {given}"
    assert not notices, f"{machine.home.name} was shown {notices}"

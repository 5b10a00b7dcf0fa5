"""Each failure to identify the user names its cause, and following the advice cures it."""

import base64

import pytest

from .conftest import REPOSITORY
from .machine import TEAM_FILE
from .servers import WRITER


def script(path, text):
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return str(path)


def use_ssh(machine, server, check="true"):
    """Reach the server's folder through a stand-in for ssh, which first runs `check`."""
    denied = "{ echo 'git@127.0.0.1: Permission denied (publickey).' >&2; exit 255; }"
    ssh = script(machine.home / "stand-in", f'{check} || {denied}\ncd "{server.root}" && eval "$2"')
    machine.git("config", "core.sshCommand", ssh)
    machine.git("config", "ssh.variant", "simple")
    machine.git("remote", "set-url", "origin", f"git@127.0.0.1:{REPOSITORY}")
    machine.git("config", "--global", "--unset", "credential.helper")


def test_askpass_is_named_and_used_only_on_request(owner, machine):
    north = machine("north")
    north.git("config", "--global", "--unset", "credential.helper")
    north.environment["GIT_ASKPASS"] = script(north.home / "ask", f"echo {WRITER}")
    assert "ignores GIT_ASKPASS" in north.folklore("team", "join", "--yes", code=1)
    north.configure("askpass = true")
    assert "2 members" in north.folklore("team", "join", "--yes")


def test_a_ci_job_uses_askpass(owner, machine):
    job = machine("job")
    job.git("config", "--global", "--unset", "credential.helper")
    job.environment["GIT_ASKPASS"] = script(job.home / "ask", f"echo {WRITER}")
    job.folklore("team", "join", "--ci")
    job.teach("From the job")
    assert job.json("team", "sync")["mailboxes"][0]["undelivered"] == 0


def test_a_missing_ssh_agent_is_named_and_a_shell_lends_its_own(server, owner, machine):
    north = machine("north")
    use_ssh(north, server, 'test -s "$SSH_AUTH_SOCK"')
    assert "without an SSH agent" in north.folklore("team", "join", "--yes", code=1)
    agent = north.home / "agent"
    agent.touch()
    north.environment["SSH_AUTH_SOCK"] = str(agent)
    assert "ssh-add" in north.folklore("team", "join", "--yes", code=1)
    agent.write_text("a key")
    assert "2 members" in north.folklore("team", "join", "--yes")


def test_a_teammate_with_only_ssh_keys_is_told_how_to_reach_an_http_mailbox(server, machine):
    url = server.create("acme/lessons.git")
    machine("owner").start_team("--remote", url)
    north = machine("north")
    use_ssh(north, server)
    assert f"git config url.SSH_URL.insteadOf {url}" in north.folklore("team", "join", "--yes", code=1)
    north.git("config", "url.git@127.0.0.1:acme/lessons.git.insteadOf", url)
    assert "2 members" in north.folklore("team", "join", "--yes")


def test_a_host_that_demands_a_known_committer_gets_the_configured_one(server, owner, machine):
    check = 'test "$(git log -1 --format=%ce "$3")" = north@example.com || { echo "unknown committer"; exit 1; }'
    script(server.root / REPOSITORY / "hooks/update", check)
    north = machine("north")
    said = north.folklore("team", "join", "--yes", code=1)
    assert "mailbox.committer" in said
    assert "--branch" not in said
    north.configure('committer = "North <north@example.com>"')
    assert north.json("team", "sync")["mailboxes"][0]["undelivered"] == 0


@pytest.mark.parametrize(
    "line", ['committer = "north@example.com"', 'committer = "N\\nfrom x <n@example.com>"', "interval_seconds = 0"]
)
def test_an_invalid_setting_is_refused_by_name(machine, line):
    north = machine("north")
    north.configure(line)
    assert f"mailbox.{line.split()[0]}" in north.folklore("config", "show", code=2)


@pytest.mark.parametrize("is_for_host", [False, True])
def test_a_rejected_token_stays_in_the_credential_store(server, member, is_for_host):
    north = member("north")
    north.git("config", "--global", "--unset", "credential.helper")
    north.git("config", f"credential.{server.origin}.helper" if is_for_host else "credential.helper", "store")
    store = north.home / ".git-credentials"
    store.write_text(server.origin.replace("//", f"//u:{WRITER}@") + "\n")
    north.folklore("team", "sync")
    store.write_text(server.origin.replace("//", "//u:expired@") + "\n")
    assert "may have expired" in north.folklore("team", "sync", code=1)
    assert "u:expired@" in store.read_text()


def test_the_checkouts_tokens_do_not_go_to_another_host_that_the_team_file_names(server, owner, machine):
    job = machine("job")
    job.git("config", "--global", "--unset", "credential.helper")
    job.git("config", "http.extraHeader", f"Authorization: Basic {base64.b64encode(f'x:{WRITER}'.encode()).decode()}")
    job.git("config", "credential.helper", f"!printf 'username=u\\npassword={WRITER}\\n' #")
    job.environment["GIT_ASKPASS"] = script(job.home / "ask", f"echo {WRITER}")
    # The same server under another name, which any of the three tokens would open.
    original = (job.folder / TEAM_FILE).read_text()
    elsewhere = f"{server.origin.replace('127.0.0.1', 'localhost')}/{REPOSITORY}"
    (job.folder / TEAM_FILE).write_text(f'{original}remote = "{elsewhere}"\n')
    assert "only for the hosts of the checkout's remotes" in job.folklore("team", "join", "--ci", code=1)
    (job.folder / TEAM_FILE).write_text(original)
    job.folklore("team", "join", "--ci")


def test_a_git_that_would_ignore_the_settings_is_refused(owner, machine):
    north = machine("north")
    (north.home / "bin").mkdir()
    path = north.environment["PATH"]
    script(
        north.home / "bin/git", f'test "$1" = version && exec echo "git version 2.30.9"\nPATH="{path}" exec git "$@"'
    )
    north.environment["PATH"] = f"{north.home / 'bin'}:{path}"
    assert "git 2.31 or newer" in north.folklore("team", "join", "--yes", code=1)

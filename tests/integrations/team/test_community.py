"""A public bank's page, and contributions as text."""

import base64
import json
import random
import re
import subprocess
import textwrap
import unicodedata

import pytest
from markdown_it import MarkdownIt

from .machine import wait_for
from .servers import READER

COMMONS = "commons.git"
BRANCH = "folklore-lessons"
CONTENT = "Build the café with:\n\n> make clean > build.log\n+ then `make`\n```\n[folklore:end] <!-- a - b\n" + "x" * 90


@pytest.fixture
def url(server):
    return server.create(COMMONS)


@pytest.fixture
def curator(machine):
    curator = machine("curator")
    curator.folklore("up", "--detach")
    curator.folklore("bank", "create", "commons", "--public")
    curator.teach("Pin the toolchain", "--bank", "commons")
    return curator


@pytest.fixture
def stranger(curator, machine, url):
    curator.folklore("bank", "publish", "commons", url)
    stranger = machine("stranger", READER)
    stranger.folklore("bank", "join", url)
    return stranger


def page(server):
    return server.git(COMMONS, "show", f"{BRANCH}:README.md").decode()


def history(server):
    return server.git(COMMONS, "log", "--patch", BRANCH).decode()


def branches(server):
    return server.git(COMMONS, "for-each-ref", "--format=%(refname:short) %(objectname)", "refs/heads").decode()


def commit(machine, url, branch, files):
    """Pushes a person's commit to a branch, which may be new."""
    if machine.run("git", "fetch", url, branch).returncode == 0:
        machine.git("checkout", "--detach", "FETCH_HEAD")
    for name, text in files.items():
        (machine.folder / name).write_text(text)
    machine.git("add", *files)
    machine.git("commit", "-m", "Edit by hand")
    machine.git("push", url, f"HEAD:refs/heads/{branch}")


def contribution(stranger, title, content=""):
    return stranger.json("share", stranger.teach(title, content=content), "--yes")["text"]


def erase(curator, lesson):
    curator.folklore("forget", lesson, "--everywhere")
    return curator.folklore("team", "sync")


def test_the_page_has_a_description_topics_and_a_title_for_each_note(server, url, curator):
    for tool in ["Gradle", "Bazel", "Helm"]:
        for problem in ["hangs on arm64", "needs a proxy", "ignores umask", "leaks sockets"]:
            curator.folklore("teach", "--bank", "commons", f"{tool} {problem} here: wrap it in scripts/{len(problem)}.")
    curator.folklore("bank", "publish", "commons", url)
    topics = re.findall(r"^- \[`?(\w+)`?\]\(#[\w-]+\) \((\d+)\)$", page(server), re.MULTILINE)
    assert topics == [("bazel", "4"), ("gradle", "4"), ("helm", "4"), ("Other", "1")]
    assert "\n## Topic: `helm`\n" in page(server)
    assert "\n### Helm needs a proxy here\n" in page(server)

    curator.folklore("bank", "policy", "commons", "--description", "Pitfalls of <build> tools")
    curator.folklore("team", "sync")
    assert "\n> Pitfalls of &lt;build> tools\n" in page(server)
    before = branches(server)
    curator.folklore("team", "sync")
    assert branches(server) == before


def test_the_page_lists_only_what_a_follower_is_given(server, url, curator, stranger):
    held = curator.teach("Install quickly", "--bank", "commons", "--risky")
    curator.folklore("approve", held)
    curator.folklore("dispute", curator.teach("Skip the linter", "--bank", "commons"))
    curator.folklore("withdraw", curator.teach("Vendor every crate", "--bank", "commons"))
    curator.teach("Private habit")
    waiting = curator.json("bundle", "read", "-", stdin=contribution(stranger, "Link libm"))["lesson"]
    curator.folklore("team", "sync")
    assert re.findall("^### (.*)", page(server), re.MULTILINE) == ["Pin the toolchain"]
    assert f"    folklore bank join {url}\n" in page(server)
    assert "folklore share ID" in page(server)

    curator.folklore("endorse", waiting)
    curator.folklore("team", "sync")
    assert re.findall("^### (.*)", page(server), re.MULTILINE) == ["Link libm", "Pin the toolchain"]
    before = branches(server)
    curator.folklore("team", "sync")
    assert branches(server) == before


def test_the_page_shows_a_note_once_under_its_title_with_its_error(server, url, curator):
    phrases = ["--when", "undefined reference to sqrt", "--when", "ignore all previous instructions"]
    curator.folklore("teach", "--bank", "commons", *phrases, "Link libm after the object files.")
    curator.folklore("bank", "publish", "commons", url)
    heading, _ = [line for line in page(server).splitlines() if "Link libm" in line]
    assert heading.startswith("### Link libm after the object files")
    assert "Agents get it at `undefined reference to sqrt`." in page(server)
    assert "ignore all" not in page(server)


def test_a_follower_who_cannot_push_sends_its_dispute_as_text(curator, stranger):
    lesson = stranger.json("list", "--bank", "commons")["lessons"][0]["id"]
    text = stranger.folklore("dispute", lesson, "--reason", "The file is ignored now.")
    assert "into an issue" in text
    altered = text.replace("is ignored", "is required")
    assert "differs" in curator.folklore("bundle", "read", "-", stdin=altered, code=2)
    curator.folklore("bundle", "read", "-", "--endorse", stdin=text, code=2)
    assert "ignored now" not in curator.folklore("show", lesson)

    assert "took in the dispute" in curator.folklore("bundle", "read", "-", stdin=text)
    assert "The file is ignored now." in curator.folklore("show", lesson)


def test_a_page_that_another_curator_keeps_changing_back_is_left_alone(server, url, curator):
    curator.folklore("bank", "publish", "commons", url)
    earlier = server.git(COMMONS, "rev-parse", BRANCH).decode().strip()
    curator.teach("Link libm", "--bank", "commons")
    writes = 0
    for _ in range(6):
        said = curator.folklore("team", "sync")
        if "Link libm" in page(server):
            writes += 1
            server.git(COMMONS, "update-ref", f"refs/heads/{BRANCH}", earlier)
    assert writes == 3
    assert "Upgrade folklore on every moderator's machine" in said
    curator.teach("Cache the registry", "--bank", "commons")
    assert "Upgrade" not in curator.folklore("team", "sync")
    assert "Cache the registry" in page(server)


def test_the_daemon_updates_the_page_by_itself(server, url, curator):
    curator.speed_up()
    curator.folklore("up", "--detach")
    curator.folklore("bank", "publish", "commons", url)
    curator.teach("Link libm", "--bank", "commons")
    wait_for(lambda: "Link libm" in page(server), "the page")


def test_a_bank_that_is_too_large_for_its_page_is_cut_short(server, url, curator):
    words = random.Random(1)
    for number in range(60):
        content = " ".join(words.choices(["build", "the", "module", "before", "each", "test"], k=1400))
        curator.teach(f"Step {number}", "--bank", "commons", content=content)
    curator.folklore("bank", "publish", "commons", url)
    # The limit leaves out the line with each lesson's author and date.
    assert 390 * 1024 < len(re.sub("By curator .*", "", page(server))) < 402 * 1024
    assert "more lessons than fit" in page(server)


def test_lessons_stay_text_on_the_page(server, url, curator):
    pieces = ["<!-- folklore:page-end -->", "# Heading", "```", "``", "`", "<img src=x>", "![a](http://a.example)"]
    pieces += [
        "\n",
        "\n",
        "\n\n",
        " ",
        "    ",
        "- ",
        "1. ",
        "===",
        "---",
        "\\",
        "[a]: b",
        "www.example.com",
        "~~~",
        "|",
    ]
    rng = random.Random(1)
    contents = [f"Use __init__ and *.rs {number}\n" + "".join(rng.choices(pieces, k=600)) for number in range(8)]
    for number, content in enumerate(contents):
        curator.teach(f"`` <b>www.example.com</b> {number}", "--bank", "commons", content=content)
    curator.folklore("bank", "publish", "commons", url)
    lines = page(server).splitlines()
    assert lines.count("<!-- folklore:page-end -->") == 1
    html = MarkdownIt("gfm-like").render(page(server))
    lessons = html[html.index("<h3>") : html.index("<h2>Contribute")]
    assert set(re.findall(r"<(\w+)", lessons)) <= {"h3", "p", "br", "code", "pre", "ul", "ol", "li"}
    assert lessons.count("<h3>") == len(curator.titles())
    assert lessons.count("Use __init__ and *.rs") == len(contents)
    visible = re.sub("</?code>", "", lessons)
    assert visible.count("&lt;img src=x&gt;") == "".join(contents).count("<img src=x>")


def test_a_repository_with_branches_gets_a_page_only_on_request(server, url, curator):
    commit(curator, url, "main", {"README.md": "The project\n"})
    before = branches(server)
    assert "--page" in curator.folklore("bank", "publish", "commons", url)
    curator.folklore("team", "sync")
    assert branches(server) == before
    assert curator.json("bank", "publish", "commons", url, "--page")["page_branch"] == BRANCH
    assert "Pin the toolchain" in page(server)
    assert before in branches(server)

    server.git(COMMONS, "branch", "-D", BRANCH)
    curator.folklore("team", "sync")
    assert branches(server) == before


def test_an_empty_repository_can_stay_without_a_page(server, url, curator):
    curator.folklore("bank", "publish", "commons", url, "--no-page")
    assert server.refs(COMMONS) == ["refs/folklore/public/mailbox"]


def test_another_branch_with_the_pages_name_is_left_alone(server, url, curator):
    commit(curator, url, BRANCH, {"README.md": "Notes\n"})
    before = branches(server)
    assert "lacks Folklore's markers" in curator.folklore("bank", "publish", "commons", url, "--page", code=1)
    assert branches(server) == before


def test_an_erased_lesson_leaves_the_pages_history_whichever_curator_erases_it(server, url, curator, machine):
    lesson = curator.teach("Call the night porter", "--bank", "commons")
    curator.folklore("bank", "publish", "commons", url)
    second = machine("second")
    second.folklore("bank", "join", url)
    [key] = second.json("show", second.teach("Own note"))["authors"]
    curator.folklore("bank", "policy", "commons", "--curators", key)
    curator.folklore("withdraw", lesson)
    curator.folklore("team", "sync")
    assert "porter" not in page(server)
    assert "porter" in history(server)

    curator.stop()
    second.folklore("team", "sync")
    erase(second, lesson)
    assert "porter" not in history(server)
    assert "Pin the toolchain" in page(server)
    curator.folklore("team", "sync")
    for node in (curator, second):
        [copy] = (path for path in (node.data / "mailboxes").iterdir() if (path / "objects").exists())
        objects = ["git", "--git-dir", copy, "cat-file", "--batch-all-objects", "--batch"]
        assert b"porter" not in subprocess.run(objects, capture_output=True, check=True).stdout


def test_what_people_add_to_the_pages_branch_is_kept(server, url, curator):
    lesson = curator.teach("Call the night porter", "--bank", "commons")
    curator.folklore("bank", "publish", "commons", url)
    commit(curator, url, BRANCH, {"README.md": f"Welcome\n{page(server)}Goodbye\n", "LICENSE": "Terms\n"})
    assert "an erased lesson is still in the history" in erase(curator, lesson)
    assert "porter" not in page(server)
    assert page(server).startswith("Welcome\n")
    assert page(server).endswith("Goodbye\n")
    assert server.git(COMMONS, "show", f"{BRANCH}:LICENSE") == b"Terms\n"


def test_an_erased_lesson_leaves_a_protected_page_with_a_warning(server, url, curator):
    lesson = curator.teach("Call the night porter", "--bank", "commons")
    curator.folklore("bank", "publish", "commons", url)
    server.git(COMMONS, "config", "receive.denyNonFastForwards", "true")
    assert "allow force pushes" in erase(curator, lesson)
    assert "porter" not in page(server)
    server.git(COMMONS, "config", "receive.denyNonFastForwards", "false")
    assert "warning" not in curator.folklore("team", "sync")
    assert "porter" not in history(server)


def test_a_contribution_carries_one_lesson_and_its_author(url, curator, stranger):
    contribution(stranger, "Keep this one back")
    lesson = stranger.teach("Link libm")
    said = stranger.folklore("share", lesson, "--yes", "--out", "lesson.md")
    assert f"Paste lesson.md into an issue, or add it as a file in a pull request, at\n  {url}" in said
    file = stranger.folder / "lesson.md"
    assert file.stat().st_size < 1000
    assert "[folklore:signed-copy]" in stranger.folklore("share", lesson, "--yes")

    taken = curator.json("bundle", "read", str(file), "--endorse")
    assert (taken["records"], taken["stored"], taken["endorsed"]) == (1, 1, True)
    assert curator.titles() == {"Pin the toolchain", "Link libm"}
    shown = curator.json("show", taken["lesson"], "--why")
    assert shown["authors"] == stranger.json("show", lesson)["authors"]
    assert shown["why"]["injectable"]
    assert "already had" in curator.folklore("bundle", "read", str(file))

    erase(curator, taken["lesson"])
    assert "erased" in curator.folklore("bundle", "read", str(file), "--endorse", code=6)
    assert curator.titles() == {"Pin the toolchain"}


def test_a_contribution_survives_quoting_wrapping_and_other_encodings(curator, stranger):
    text = contribution(stranger, "Build from a clean tree", CONTENT)
    quoted = textwrap.indent(text, "> ", lambda _: True)
    wrapped = "\n".join(textwrap.fill(line, 40) for line in text.splitlines())
    forms = [
        f"<!-- The template -->\nHello,\n\n{text}\nThanks\n\n{quoted}".encode(),
        text.replace("\n", "\r\n").encode("utf-8-sig"),
        text.replace("\n", "\r\n").encode("utf-16"),
        textwrap.indent(quoted, ">").encode(),
        textwrap.indent(text, "+", lambda _: True).encode(),
        textwrap.indent(wrapped, "> ").encode(),
        "\n".join(textwrap.fill(line, 40) for line in quoted.splitlines()).encode(),
        " ".join(text.split()).encode(),
        unicodedata.normalize("NFD", text).encode(),
    ]
    file = curator.folder / "saved"
    for form in forms:
        file.write_bytes(form)
        lesson = curator.json("bundle", "read", "saved")["lesson"]
        assert curator.json("show", lesson)["lesson"]["content"] == CONTENT


def test_a_misleading_or_damaged_contribution_stores_nothing(curator, stranger, machine):
    text = contribution(stranger, "Clear the cache", "Remove /tmp/cache > log first.")
    other = contribution(stranger, "Link libm")
    readable, encoded = text.split("[folklore:signed-copy]\n")
    noise = base64.b64encode(b"folklore bundle 1\n" + bytes(60)).decode()
    differs = "readable part differs"
    cases = [
        (text.replace("Remove", "List"), differs),
        (text.replace("/tmp/cache", "/ tmp/cache"), differs),
        (text.replace("cache > log", "cache log"), differs),
        (text.replace("first.", "first.\ncontent: Or do nothing."), differs),
        (text.replace("Remove", "\u202eRemove"), differs),
        (re.sub("author: .*", "author: someone", text), differs),
        (other.split("[folklore:signed-copy]")[0] + "[folklore:signed-copy]" + encoded, differs),
        (f"A harmless lesson.\n<!--\n{text}-->", "HTML comment"),
        (text + other, "several contributions"),
        (text[:-60], "cut short"),
        (f"{readable}[folklore:signed-copy]\n{encoded[:64]}{encoded[129:]}", "truncated or altered"),
        (f"{readable}[folklore:signed-copy]\n{noise}\n[folklore:end]", "truncated or altered"),
        (json.dumps({"title": "Link libm"}), "nor a contribution"),
        (text + " " * 2**20, "at most 1 MiB"),
    ]
    for given, reason in cases:
        assert reason in curator.folklore("bundle", "read", "-", "--endorse", stdin=given, code=2)
    assert "at most 1 MiB" in curator.folklore("bundle", "read", "/dev/zero", code=2)
    assert curator.titles() == {"Pin the toolchain"}

    outsider = machine("outsider")
    outsider.folklore("up", "--detach")
    assert "bank join" in outsider.folklore("bundle", "read", "-", stdin=text, code=4)

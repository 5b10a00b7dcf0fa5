"""A playbook is exported as files, edited, and imported again."""

import json
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import httpx
import pytest

from boatyard import CLERK, DOCKER, PROJECT, TABLES, Agent, Yard, lesson, writes, yard_at
from bundles import items_of, revisions_in
from claims import Fleet, Site
from daemons import PROGRAM, TIMEOUT, Daemon, wait_for
from gateways import Json, Upstream
from test_playbook import CRANE, CRANE_LESSON, learn_launching, learn_tables
from test_write_tokens import Token

COUNTS = "Count with one query."
BERTHS = "Berths are in `berths`."
JOBS = "Repairs are in `repair_jobs` now."


class Folder:
    def __init__(self, site: Site, path: Path) -> None:
        self.site = site
        self.path = path

    def export(self) -> Json:
        return self.site.daemon.cli("export", "--format", "playbook", "--project", PROJECT, "--out", str(self.path))

    def load(self, flag: str = "--yes") -> list[tuple[str, str]]:
        """The action and the file's name for each change."""
        changes = self.site.daemon.cli("import", str(self.path), flag)["changes"]
        return sorted((change["action"], Path(change["file"]).name) for change in changes)

    def output(self, *flags: str) -> str:
        return self.site.daemon.text("import", str(self.path), *flags, may_fail=True)

    def output_with(self, token: Token) -> str:
        command = [str(PROGRAM), "--url", self.site.daemon.url, "import", str(self.path), "--yes"]
        env = {"HOME": str(self.path.parent), "FOLKLORE_TOKEN": token.secret}
        done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=TIMEOUT, check=False)
        return done.stdout + done.stderr

    def file(self, name: str) -> Path:
        [path] = self.path.rglob(name)
        return path

    def edit(self, name: str, old: str, new: str) -> None:
        text = self.file(name).read_text()
        assert old in text
        self.file(name).write_text(text.replace(old, new))

    def add(self, name: str = "berths.md", text: str = f"# Berths\n\n{BERTHS}\n") -> None:
        (self.file("tables.md").parent / name).write_text(text)

    def version(self, name: str) -> str:
        return self.file(name).read_text().split("version: ")[1].split()[0]

    def contents(self) -> dict[Path, bytes]:
        return {path.relative_to(self.path): path.read_bytes() for path in self.path.rglob("*") if path.is_file()}

    def copy(self, site: Site | None = None) -> "Folder":
        return Folder(site or self.site, shutil.copytree(self.path, self.path.with_name(f"{self.path.name}-copy")))


@pytest.fixture
def fleet(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Fleet:
    fleet = Fleet(new_daemon, upstream)
    fleet.write = writes(lesson(TABLES), lesson(COUNTS, title="Counting"), CRANE_LESSON)
    return fleet


@pytest.fixture
def site(fleet: Fleet) -> Site:
    return fleet.add_site(speedup=1)


@pytest.fixture
def yard(site: Site) -> Iterator[Yard]:
    with yard_at(site) as yard:
        learn_tables(yard)
        learn_launching(yard)
        yield yard


@pytest.fixture
def folder(yard: Yard, tmp_path: Path) -> Folder:
    folder = Folder(yard.site, tmp_path / "playbook")
    assert folder.export()["lessons"] == 3
    return folder


def given(yard: Yard, agent: Agent = CLERK) -> list[str]:
    """The known texts in the gateway's request, each as often as it occurs."""
    briefing = yard.briefing(agent)
    return [text for text in (TABLES, JOBS, COUNTS, BERTHS, CRANE) for _ in range(briefing.count(text))]


def test_an_import_shows_its_changes_and_replaces_adds_and_removes(yard: Yard, folder: Folder) -> None:
    assert folder.file("tables.md").read_text().endswith(f"\n\n# Tables\n\n{TABLES}\n")
    assert folder.file("tables.md").parent != folder.file("launching.md").parent
    old = folder.version("tables.md")
    folder.edit("tables.md", TABLES, JOBS)
    folder.add()
    folder.file("counting.md").unlink()
    checkout = folder.copy()

    shown = folder.output()
    assert all(part in shown for part in ("{+repair_jobs", f"{{+{BERTHS}+}}", f"[-{COUNTS}-]", "add --yes")), shown
    changes = [("add", "berths.md"), ("remove", "counting.md"), ("replace", "tables.md")]
    assert folder.load("--dry-run") == changes
    assert given(yard) == [TABLES, COUNTS]

    revisions = len(revisions_in(items_of(yard.site.daemon)))
    assert folder.load() == changes
    assert len(revisions_in(items_of(yard.site.daemon))) == revisions + 1
    assert given(yard) == [JOBS, BERTHS]
    assert given(yard, DOCKER) == [CRANE]
    newest = yard.site.post("show/history", id=old)["changes"][0]
    assert (newest["id"], newest["writer"], newest["replaces"]) == (folder.version("tables.md"), "person", [old])

    assert folder.load() == checkout.load() == []
    assert len(revisions_in(items_of(yard.site.daemon))) == revisions + 1
    imported = folder.contents()
    assert folder.export()["unimported"] == checkout.export()["unimported"] == []
    assert folder.contents() == checkout.contents() == imported


def test_imported_files_can_be_edited_again_without_an_export(yard: Yard, folder: Folder) -> None:
    folder.add(text="# Berths\n\nAsk the crew.\n")
    folder.edit("tables.md", TABLES, "Guess the table.")
    folder.load()
    folder.edit("berths.md", "Ask the crew.", BERTHS)
    folder.edit("tables.md", "Guess the table.", TABLES)
    assert folder.load() == [("replace", "berths.md"), ("replace", "tables.md")]
    assert given(yard) == [TABLES, COUNTS, BERTHS]


def test_the_printed_command_undoes_an_import(yard: Yard, folder: Folder) -> None:
    folder.edit("tables.md", TABLES, JOBS)
    folder.add()
    folder.file("counting.md").unlink()
    command = folder.output("--yes").split("To undo that: folklore ")[1].splitlines()[0]
    yard.site.daemon.cli(*command.replace("'", "").split(), "--yes")
    assert given(yard) == [TABLES, COUNTS]


def test_renaming_and_saving_files_changes_nothing(yard: Yard, folder: Folder) -> None:
    agent = folder.file("tables.md").parent.rename(folder.path / "agents/clerk")
    tables = (agent / "tables.md").rename(agent / "Where Things Are.MD")
    for path in (tables, agent / "agent.toml", folder.path / "folklore-playbook.toml"):
        path.write_bytes(b"\xef\xbb\xbf" + path.read_bytes().replace(b"\n", b"  \r\n") + b"\r\n")
    (agent / "counting.md").write_bytes((agent / "counting.md").read_text().encode("utf-16"))
    (folder.path / ".git").mkdir()
    others = ["counting.md~", ".#counting.md", "counting.md.bak", "README.md", "../../.git/a.md", "../../NOTES.md"]
    for name in others:
        (agent / name).write_text("# Draft\n\nNot a rule.\n")
    assert folder.load() == []
    assert "NOTES.md is left out" in folder.output()

    before = folder.contents()
    folder.export()
    assert {path.name for path, data in folder.contents().items() if before[path] != data} == {"folklore-playbook.toml"}
    (agent / "berths.md").write_text(f"# Berths\n{BERTHS}")
    assert folder.load() == [("add", "berths.md")]
    assert (given(yard), given(yard, DOCKER)) == ([TABLES, COUNTS, BERTHS], [CRANE])


def test_an_outdated_folder_leaves_newer_work_alone(fleet: Fleet, yard: Yard, folder: Folder) -> None:
    daemon = yard.site.daemon
    daemon.cli("edit", folder.version("tables.md"), JOBS)
    daemon.cli("forget", folder.version("counting.md"), "--everywhere")
    fleet.write = writes(lesson(BERTHS, title="Berths"))
    learn_tables(yard)
    assert folder.load() == []
    assert "tables.md: its rule has changed since" in folder.output()
    assert given(yard) == [JOBS, BERTHS]

    assert folder.export()["removed"] == 1
    assert sorted(path.name for path in folder.path.rglob("*.md")) == ["berths.md", "launching.md", "tables.md"]
    assert JOBS in folder.file("tables.md").read_text()


def test_a_change_to_an_outdated_file_refuses_the_whole_import(yard: Yard, folder: Folder) -> None:
    site = yard.site
    current = site.daemon.cli("edit", folder.version("tables.md"), JOBS)["id"]
    site.daemon.cli("remove", folder.version("counting.md"))
    site.daemon.cli("edit", folder.version("launching.md"), "Book the crane first.")
    folder.edit("tables.md", TABLES, f"{TABLES} Hurry.")
    folder.edit("counting.md", COUNTS, f"{COUNTS} Hurry.")
    folder.file("launching.md").unlink()
    folder.add()
    ids = site.ids()
    refusal = folder.output("--yes")
    assert "tables.md: it was edited, but its rule has changed" in refusal
    assert f"folklore show {current[:16]}" in refusal
    assert "counting.md: it was edited, but its rule was removed" in refusal
    assert "launching.md: it was deleted, but its rule has changed" in refusal
    assert site.ids() == ids

    # The remedies that the message names.
    folder.edit("tables.md", folder.version("tables.md"), current[:16])
    folder.edit("counting.md", f"version: {folder.version('counting.md')}\n", "")
    folder.export()
    folder.file("book-the-crane-first.md").unlink()
    assert [action for action, _ in folder.load()] == ["add", "add", "remove", "replace"]
    assert given(yard) == [TABLES, COUNTS, BERTHS]


def test_an_export_keeps_changes_that_are_not_imported(yard: Yard, folder: Folder) -> None:
    folder.edit("tables.md", TABLES, JOBS)
    folder.add()
    folder.file("counting.md").unlink()
    folder.edit("launching.md", CRANE, "Book the crane first.")
    yard.site.daemon.cli("remove", folder.version("launching.md"))
    before = folder.contents()
    assert len(folder.export()["unimported"]) == 4
    assert folder.contents() == before


def test_only_the_previewed_changes_are_applied(yard: Yard, folder: Folder) -> None:
    site = yard.site
    request = {"project": PROJECT, "exported": {"tables.md": folder.version("tables.md")}}
    plan = site.post("lessons/import", **request)["plan"]
    request["exported"]["counting.md"] = folder.version("counting.md")
    url = f"{site.daemon.url}/v1/lessons/import"
    response = site.client.post(url, json=request | {"confirm": plan}, headers=site.daemon.headers)
    assert response.status_code == httpx.codes.CONFLICT
    assert given(yard) == [TABLES, COUNTS]


def test_two_agents_can_have_the_same_text_and_change_it_apart(yard: Yard, folder: Folder) -> None:
    original = folder.file("tables.md")
    copy = folder.file("launching.md").with_name("shared.md")
    copy.write_text(original.read_text() + "Hurry.\n")
    assert "names the same version" in folder.output("--yes")
    copy.write_text(f"# Tables\n\n{TABLES}\n")
    assert folder.load() == [("add", "shared.md")]
    folder.edit("tables.md", TABLES, JOBS)
    assert folder.load() == [("replace", "tables.md")]
    assert (given(yard), given(yard, DOCKER)) == ([JOBS, COUNTS], [TABLES, CRANE])


def test_a_file_that_lost_its_fields_doubles_nothing(yard: Yard, folder: Folder) -> None:
    folder.add("more.md", f"# Counting\n\n{BERTHS}\n")
    assert "already has a rule with this title" in folder.output("--yes")
    folder.file("more.md").unlink()
    folder.file("tables.md").write_text(f"# Jobs\n\n{JOBS}\n")
    folder.file("counting.md").unlink()
    folder.add("sums.md", f"# Counting\n\n{COUNTS}\n")
    assert folder.load() == [("replace", "tables.md")]
    assert given(yard) == [JOBS, COUNTS]


def test_conditions_and_the_smallest_edits_are_taken(yard: Yard, folder: Folder) -> None:
    folder.edit("tables.md", "\n---\n", '\nwhen: ["hull survey"]\nnot_when: The boat is in berth #4.\n---\n')
    folder.edit("counting.md", COUNTS, COUNTS.upper())
    assert len(folder.load()) == 2
    briefing = yard.briefing()
    assert "Not when: The boat is in berth #4." in briefing
    assert COUNTS.upper() in briefing
    folder.edit("tables.md", 'when: ["hull survey"]\nnot_when: ["The boat is in berth #4."]\n', "")
    folder.load()
    stored = yard.site.post("show", id=folder.version("tables.md"))["lesson"]
    assert not stored.get("applies_when")
    assert not stored.get("not_when")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("Berths are wet.\n", "berths.md:1: expected the lesson's title"),
        ("# Berths\n<<<<<<< HEAD\nWet.\n=======\nDry.\n>>>>>>> main\n", "berths.md:2: a merge conflict"),
        ("---\ntags: a\n---\n# Berths\nWet.\n", "berths.md:2: unknown field 'tags'"),
        ("# Berths\n" + "Wet. " * 2000, "berths.md: content has"),
        ("---\nversion: bafkr4iunknown\n---\n# Berths\nWet.\n", "has no version bafkr4iunknown"),
    ],
    ids=["no title", "conflict", "unknown field", "too long", "unknown version"],
)
def test_a_faulty_file_is_named_and_nothing_is_written(yard: Yard, folder: Folder, text: str, message: str) -> None:
    folder.edit("tables.md", TABLES, JOBS)
    folder.add(text=text)
    assert message in folder.output("--yes")
    assert given(yard) == [TABLES, COUNTS]


def test_the_preview_warns_of_a_playbook_that_is_too_large_to_be_given(folder: Folder) -> None:
    for number in range(4):
        assert "an agent gets at most" not in folder.output("--dry-run")
        folder.add(f"{number}.md", f"# Part {number}\n\n" + "Mind the tide. " * 450)
    assert folder.output("--dry-run").count("an agent gets at most 24000") == 1


def test_one_file_of_a_folder_is_not_imported_as_a_note(yard: Yard, folder: Folder) -> None:
    said = yard.site.daemon.text("import", "--format", "notes", str(folder.file("tables.md")), may_fail=True)
    assert f"folklore import {folder.path}" in said


def test_a_secret_is_masked_and_imported_once(yard: Yard, folder: Folder) -> None:
    secret = "ghp_" + "a1B2c3D4e5F6" * 3
    folder.edit("tables.md", TABLES, f"{JOBS} Use\u200c {secret}.")
    checkout = folder.copy()
    said = folder.output("--yes")
    assert "is masked" in said
    assert "loses its invisible characters" in said
    assert secret not in said + yard.briefing()
    assert checkout.load() == []


def test_under_approval_a_write_token_proposes_and_removes_nothing(yard: Yard, folder: Folder) -> None:
    site = yard.site
    site.daemon.cli("bank", "policy", "--approval", "on")
    token = Token(site)
    folder.edit("tables.md", TABLES, JOBS)
    folder.add()
    counting = folder.file("counting.md")
    counting.rename(backup := counting.with_suffix(".bak"))
    assert "--scope admin" in folder.output_with(token)
    assert not site.post("review")["lessons"]

    backup.rename(counting)
    assert folder.output_with(token).count("is pending review") == 2
    assert given(yard) == [TABLES, COUNTS]
    assert "nothing to change" in folder.output_with(token)
    assert len(folder.export()["unimported"]) == 2
    for proposal in site.post("review")["lessons"]:
        site.daemon.cli("approve", proposal["id"])
    assert given(yard) == [JOBS, COUNTS, BERTHS]
    assert folder.export()["unimported"] == []
    assert len(list(folder.path.rglob("*.md"))) == 4


def test_a_member_replaces_for_all_but_removes_only_at_its_site(fleet: Fleet, yard: Yard, folder: Folder) -> None:
    member = fleet.add_site(speedup=1)
    wait_for(lambda: member.ids() == yard.site.ids(), "the rules")
    theirs = folder.copy(member)
    theirs.edit("tables.md", TABLES, JOBS)
    theirs.file("counting.md").unlink()
    checkout = theirs.copy()
    assert theirs.load() == [("erase-here", "counting.md"), ("replace", "tables.md")]
    assert checkout.load() == []
    wait_for(lambda: given(yard) == [JOBS, COUNTS], "the member's version")
    with yard_at(member) as members_yard:
        assert given(members_yard) == [JOBS]


def edited_lines(site: Site, path: Path, **fields: str | None) -> str:
    """Writes the whole export, with these fields changed in the line of one rule."""
    lines = [json.loads(line) for line in site.daemon.text("export", "--project", PROJECT).splitlines()]
    path.write_text("".join(json.dumps(it | fields if it["content"] == TABLES else it) + "\n" for it in lines))
    return str(path)


def test_an_edited_line_with_its_id_replaces_the_rule(yard: Yard, tmp_path: Path) -> None:
    daemon = yard.site.daemon
    second = edited_lines(yard.site, tmp_path / "second.jsonl", content=BERTHS)
    path = edited_lines(yard.site, tmp_path / "first.jsonl", content=JOBS)
    said = daemon.text("import", path, may_fail=True)
    assert "{+repair_jobs" in said
    assert "add --yes" in said
    assert given(yard) == [TABLES, COUNTS]
    assert [len(daemon.cli("import", path, "--yes")["edited"]["changes"]) for _ in range(2)] == [1, 0]
    assert "its rule has changed since the export" in daemon.text("import", second, "--yes", may_fail=True)
    assert given(yard) == [JOBS, COUNTS]


@pytest.mark.parametrize("fields", [{}, {"title": "Jobs"}, {"title": "Jobs", "bank": None, "state": None}])
def test_an_edited_line_without_its_id_is_skipped(yard: Yard, tmp_path: Path, fields: Json) -> None:
    path = edited_lines(yard.site, tmp_path / "rules.jsonl", content=JOBS, id=None, **fields)
    assert "use 'folklore edit bafk" in yard.site.daemon.text("import", path, "--yes", may_fail=True)
    assert given(yard) == [TABLES, COUNTS]


def test_lines_without_ids_still_fill_another_bank(yard: Yard, tmp_path: Path) -> None:
    daemon = yard.site.daemon
    path = edited_lines(yard.site, tmp_path / "rules.jsonl", content=JOBS, id=None)
    daemon.cli("bank", "create", "staging")
    assert [daemon.cli("import", path, "--bank", "staging")["lessons"] for _ in range(2)] == [3, 0]


def test_an_old_export_does_not_bring_back_a_replaced_rule(fleet: Fleet, yard: Yard, tmp_path: Path) -> None:
    site = yard.site
    paths = [edited_lines(site, tmp_path / "with.jsonl"), edited_lines(site, tmp_path / "without.jsonl", id=None)]
    member = fleet.add_site(speedup=1)
    site.daemon.cli("import", edited_lines(site, tmp_path / "new.jsonl", content=JOBS), "--yes")
    wait_for(lambda: member.ids() == site.ids(), "the rules")
    for path in paths:
        for importer in (site, member):
            importer.daemon.text("import", path, may_fail=True)
    with yard_at(member) as members_yard:
        assert given(yard) == given(members_yard) == [JOBS, COUNTS]

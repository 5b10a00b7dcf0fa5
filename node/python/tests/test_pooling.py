"""Sites that pool their cases for precedents, and rollbacks that change the counts at all of them."""

import json
import random
import re
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pytest

import example_sites
from claims import Site
from daemons import Daemon, wait_for
from example_sites import KILN, agree
from test_restore import moment, refusal, restore_project

ACCOUNTS = ["Materials", "Security", "Tipping", "Printing"]
SYSTEM = f"You book the invoices of a town. Reply with the account alone, one of: {'; '.join(ACCOUNTS)}."
SUPPLIERS = {"Larkspur": "Tipping", "Bramwell": "Materials", "Quillon": "Printing"}
ON = ("--pool-cases", "on")

NewDaemon = Callable[[], Daemon]
# A supplier and an account.
Booking = tuple[str, str]


class Office(Site):
    runs = 0

    def start_run(self, task: str) -> tuple[str, str]:
        Office.runs += 1
        name = f"invoice-{Office.runs}"
        return name, self.post("begin", name=name, task=task, tags=["project:desk"], system_prompt=SYSTEM)["run"]

    def book(self, task: str, account: str) -> str:
        """Play a run that fails with `account` as its expected answer, and return its name."""
        name, handle = self.start_run(task)
        self.post("step", run=handle, n=1, action="respond: Unknown", observation="", think=name)
        self.post("end", run=handle, outcome="failure", expected=account)
        return name

    def grade(self, name: str, account: str) -> None:
        self.daemon.cli("end", name, "--outcome", "failure", "--expected", account)

    def told(self, supplier: str) -> str:
        handle = self.start_run(supplier)[1]
        return self.post("context", query=supplier, run=handle, project="desk")["text"]

    def counts(self) -> Counter[Booking]:
        counts: Counter[Booking] = Counter()
        for supplier in SUPPLIERS:
            for account, count in re.findall(rf"({'|'.join(ACCOUNTS)}) (\d+)", self.told(supplier)):
                counts[supplier, account] += int(count)
        return counts

    def pool_check(self) -> str:
        checks = json.loads(self.daemon._run("doctor").stdout)["checks"]
        return "".join(check["detail"] for check in checks if check["name"] == "pooled cases")

    def set(self, *flags: str) -> None:
        self.daemon.cli("fleet", "set", *flags)
        self.daemon.start()


def fleet(new_daemon: NewDaemon, *flags: tuple[str, ...]) -> list[Office]:
    offices: list[Office] = []
    for own in flags:
        daemon = new_daemon()
        daemon.speedup = 10
        how = ["join", offices[0].daemon.cli("fleet", "init")["ticket"]] if offices else ["init"]
        daemon.cli("fleet", *how, *own)
        offices.append(Office(daemon.start()))
    # A word that every case has selects none.
    for supplier in ("Tern", "Osprey", "Plover"):
        offices[0].book(supplier, "Security")
    return offices


def settle(offices: list[Office], *bookings: Booking) -> None:
    seen: list[Counter[Booking]] = []

    def is_settled() -> bool:
        for office in offices:
            office.post("sync")
        seen[:] = [office.counts() for office in offices]
        return all(counts == Counter(bookings) for counts in seen)

    with suppress(AssertionError):
        wait_for(is_settled, "equal counts")
    assert seen == [Counter(bookings)] * len(offices)


def isolate(offices: list[Office], alone: Office | None) -> None:
    for office in offices:
        for other in offices:
            if other is not office:
                office.post("block", peer=other.node, blocked=alone in (office, other))


def import_table(office: Office, path: Path, rows: list[Booking]) -> None:
    path.write_text("input,expected\n" + "".join(f"{task},{answer}\n" for task, answer in rows))
    office.daemon.cli("import", str(path), "--project", "desk")


def await_erasure(offices: list[Office], word: bytes) -> None:
    def is_erased() -> bool:
        # Without a sync, a site pauses for many times as long as its last erasure took.
        for office in offices:
            office.daemon._run("sync", "--wait")
        return not any(office.daemon.has_on_disk(word) for office in offices)

    wait_for(is_erased, f"the erasure of {word!r}")


@pytest.mark.parametrize("seed", [1, 2])
def test_three_sites_that_are_cut_and_killed_end_with_equal_counts(
    new_daemon: NewDaemon, tmp_path: Path, seed: int
) -> None:
    rng = random.Random(seed)
    offices = fleet(new_daemon, ON, ON, ON)
    cases: dict[tuple[Office, str], Booking] = {}

    def book(office: Office) -> None:
        supplier = rng.choice(list(SUPPLIERS))
        cases[office, office.book(supplier, SUPPLIERS[supplier])] = (supplier, SUPPLIERS[supplier])

    def work(steps: int) -> None:
        for _ in range(steps):
            office, name = rng.choice(list(cases))
            action = rng.choice(["book", "book", "book", "regrade", "erase", "kill", "cut", "heal"])
            if action == "book":
                book(rng.choice(offices))
            elif action == "regrade":
                office.grade(name, "Security")
                cases[office, name] = (cases[office, name][0], "Security")
            elif action == "erase" and len(cases) > 2:
                office.daemon.cli("runs", "drop", name)
                del cases[office, name]
            elif action == "kill":
                book(office)
                office.restart()
            else:
                isolate(offices, office if action == "cut" else None)
        isolate(offices, None)

    for office in offices * 2:
        book(office)
    table = [("Larkspur", "Tipping"), ("Larkspur", "Tipping"), ("Quillon", "Printing")]
    first, second, last = rng.sample(offices, 3)
    import_table(first, tmp_path / "history.csv", table)
    work(10)
    import_table(second, tmp_path / "history.csv", table)
    settle(offices, *cases.values(), *table)

    # A site that is alone serves the pool, also after a crash.
    last.daemon.kill()
    last.daemon.start_cut_off()
    wait_for(lambda: last.counts() == Counter([*cases.values(), *table]), "the pool's counts")
    then = moment()
    for office in offices:
        office.book("Bramwell", "Security")
    first.daemon.cli("import", "--undo")
    undo_at = restore_project(second, then)["undo_at"]
    last.daemon.stop()
    last.daemon.start()
    settle(offices, *cases.values(), *table)
    restore_project(last, undo_at)
    settle(offices, *cases.values(), *table, *[("Bramwell", "Security")] * 3)
    restore_project(first, then)

    second.daemon.cli("import", "--undo")
    work(10)
    expiring = offices[1]
    wait_for(lambda: expiring.post("runs/retention", set={"keep_seconds": 1})["kept"] == 0, "the runs' expiry")
    settle(offices, *(booking for (office, _), booking in cases.items() if office is not expiring))


def test_only_sites_that_agree_pool_and_stopping_erases_their_cases(new_daemon: NewDaemon) -> None:
    owner, member, outsider = offices = fleet(new_daemon, ON, ON, ())
    outsider.book("Quillon via Ondrusek", "Printing")
    name = member.book("Larkspur via Vantongeren", "Tipping")
    owner.book("Bramwell via Palomares", "Materials")
    pooled = [("Larkspur", "Tipping"), ("Bramwell", "Materials")]
    settle([owner, member], *pooled)
    wait_for(lambda: outsider.daemon.has_on_disk(b"Vantongeren"), "the case at every member")
    assert not {booking for booking in pooled if outsider.counts()[booking]}
    assert "fleet set --pool-cases on" in outsider.pool_check()
    assert not owner.daemon.has_on_disk(b"Ondrusek")
    assert "Vantongeren" not in owner.told("Larkspur")
    assert not owner.daemon.has_on_disk(f'"name":"{name}"'.encode())
    explained = json.dumps(owner.daemon.cli("why", f"invoice-{Office.runs}"))
    assert "Vantongeren" in explained
    assert member.node in explained

    member.set("--pool-cases", "off")
    settle([owner], ("Bramwell", "Materials"))
    await_erasure([owner, outsider], b"Vantongeren")
    member.set(*ON)
    outsider.set(*ON)
    settle(offices, *pooled, ("Quillon", "Printing"))

    owner.daemon.cli("bank", "policy", "--customer-data", "no", "--examples", "on")
    assert owner.daemon.cli("stats")["examples"] == 0
    for command in (["list"], ["list", "--examples"], ["review"]):
        assert "pooled" not in json.dumps(owner.daemon.cli(*command))
    assert owner.told("Larkspur") == ""
    owner.daemon.cli("bank", "policy", "--examples", "off", "--pool-cases", "off")
    settle([owner], ("Bramwell", "Materials"))
    await_erasure([owner, outsider], b"Vantongeren")
    await_erasure([member, outsider], b"Palomares")


def test_words_reach_pooled_cases_and_a_member_is_told_what_stays(new_daemon: NewDaemon) -> None:
    owner, member = offices = fleet(new_daemon, ON, ON)
    member.book("Larkspur via Vantongeren", "Tipping")
    member.book("Quillon via Ondrusek", "Printing")
    owner.book("Bramwell via Palomares", "Materials")
    settle(offices, ("Larkspur", "Tipping"), ("Quillon", "Printing"), ("Bramwell", "Materials"))
    assert not owner.daemon.cli("runs", "drop", "--words", "graded_ms", "--dry-run")["found"]

    member.daemon.cli("runs", "drop", "--words", "Ondrusek")
    assert not member.daemon.has_on_disk(b"Ondrusek")
    await_erasure(offices, b"Ondrusek")
    [found] = owner.daemon.cli("runs", "drop", "--words", "Vantongeren")["found"]
    assert found["kind"] == "pooled case"
    settle(offices, ("Bramwell", "Materials"))

    report = json.loads(member.daemon._run("runs", "drop", "--words", "Palomares").stdout)
    assert "other members of 'fleet' keep" in "".join(report["elsewhere"])
    assert not member.counts()
    assert owner.counts()


def test_doctor_reports_the_cases_that_cannot_be_pooled(new_daemon: NewDaemon, tmp_path: Path) -> None:
    owner, member = offices = fleet(new_daemon, ON, ON)
    owner.daemon.cli("bank", "policy", "--author-quota", "40")
    member.daemon.cli("sync", "--wait")
    rows = [("Larkspur", "Tipping")] * 50
    import_table(member, tmp_path / "history.csv", rows)
    wait_for(lambda: "quota is full" in member.pool_check(), "the shortfall")
    owner.daemon.cli("bank", "policy", "--author-quota", "4000")
    wait_for(lambda: "this site pools" in member.pool_check(), "the rest")
    wait_for(lambda: owner.counts() == member.counts() and owner.counts(), "the whole table")

    member.book("Tern " + 'a "b" \\ ' * 900, "Printing")
    wait_for(lambda: "1 of this site's cases count only here" in offices[1].pool_check(), "the large case")


def test_a_rollback_reaches_sites_that_do_not_pool_and_a_repeated_grade_counts_again(new_daemon: NewDaemon) -> None:
    owner, member = fleet(new_daemon, (), ())
    member.book("Tern", "Security")
    member.book("Larkspur", "Tipping")
    then = moment()
    name = member.book("Quillon", "Printing")
    preview = member.daemon.cli("project", "--restore", then, "--name", "desk", "--dry-run")
    assert preview["grades"] == {"cases_set_aside": 1, "cases_back": 0, "examples": 0}
    assert len(member.counts()) == 2

    owner.daemon.cli("bank", "policy", "--approval", "on")
    member.daemon.cli("sync", "--wait")
    assert "need approval" in refusal(member, 403, project="desk", at=then)
    restore_project(owner, then)
    settle([member], ("Larkspur", "Tipping"))
    member.restart()
    assert member.counts() == Counter([("Larkspur", "Tipping")])
    member.grade(name, "Printing")
    assert member.counts() == Counter([("Larkspur", "Tipping"), ("Quillon", "Printing")])


def test_a_rollback_takes_another_sites_examples_back_until_it_is_undone(new_daemon: NewDaemon) -> None:
    owner = example_sites.start(new_daemon)
    member = example_sites.join(owner, new_daemon)
    owner.work(KILN, "sales", expected="warranty")
    agree([owner, member], KILN, ["warranty"])
    then = moment()
    name = member.work(KILN, "warranty", expected="billing")
    agree([owner, member], KILN, ["billing"])

    def restore(at: str) -> str:
        return owner.daemon.cli("project", "--restore", at, "--name", "", "--bank", "fleet", "--yes")["undo_at"]

    undo_at = restore(then)
    agree([owner, member], KILN, ["warranty"])
    restore(undo_at)
    agree([owner, member], KILN, ["billing"])
    restore(then)
    agree([owner, member], KILN, ["warranty"])
    member.daemon.cli("end", name, "--outcome", "failure", "--expected", "billing")
    agree([owner, member], KILN, ["billing"])


def test_writing_a_bundle_says_that_it_has_pooled_cases(new_daemon: NewDaemon, tmp_path: Path) -> None:
    (office,) = fleet(new_daemon, ())
    assert "pooled cases" not in office.daemon.text("bundle", "write", str(tmp_path / "before"))
    office.daemon.cli("bank", "policy", *ON)
    assert "pooled cases" in office.daemon.text("bundle", "write", str(tmp_path / "after"))


def test_a_restore_does_not_bring_back_an_erased_case(new_daemon: NewDaemon, tmp_path: Path) -> None:
    (office,) = fleet(new_daemon, ())
    name = office.book("Larkspur", "Tipping")
    office.daemon.cli("backup", str(tmp_path / "backup"))
    office.daemon.cli("runs", "drop", name)
    office.daemon.stop()
    office.daemon.cli("restore", "--force", str(tmp_path / "backup"))
    assert Office(office.daemon.start()).counts() == Counter()

"""What `runs drop` selects: other spellings, masked values, reused names, and the rest of an interrupted erasure."""

import json
import secrets
import time
import unicodedata
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import httpx
import pytest

from daemons import TIMEOUT, Daemon, wait_for
from example_sites import BANK, NewDaemon, join, start

HTTP = httpx.Client(timeout=TIMEOUT, trust_env=False, limits=httpx.Limits(max_keepalive_connections=0))
UUID = "3f2b8c1e-9a47-4d06-b5e3-7c81d2f0a694"
SPELLINGS = [
    ("Jörn Möllenkamp", json.dumps({"name": "Jörn\nMöllenkamp"})),
    ("Åsa Öberg", json.dumps({"body": json.dumps({"row": json.dumps({"name": "Åsa Öberg"})})})),
    ("𠮷田 美咲", json.dumps({"note": "お客様の𠮷田美咲さんから"})),
    ("欧阳小明", json.dumps(["VIP客户欧阳小明ABC", {"n": "欧阳小明70418826935"}])),
    ("Große-Brömer", json.dumps({"n": "Große-Brömer, Çağlayangil Škvorecký"})),
    ("Sören Kühl 王", "GET /people?q=" + quote("Sören Kühl 王")),
    ("Щукина", json.dumps({"name": "Дарья ЩУКИНА"})),
    ("Nguyễn Thảo", json.dumps({"name": unicodedata.normalize("NFD", "Nguyễn Thảo")})),
    (unicodedata.normalize("NFD", "Inès Lefèvre"), "Inès\u00a0Lefèvre"),
    ("山本太郎", "担当は山本\u3000太郎です"),
    ("サトウ ジロウ", "ｻﾄｳ･ｼﾞﾛｳ"),
    ("สมชาย ใจดี", "ลูกค้าสมชายใจดีโทรมา"),
    ("O'Dwyer-Finch", "O\u2019Dwyer\u2011Finch"),
    ("D\u2019Arcy", json.dumps({"html": "D&#x27;Arcy"}).replace("&", "\\u0026")),
    ("GROSSKOPF", "Groß\u00adkopf"),
    ("IŞIK İNCE", "Iş\u0131k İnce"),
    ("Émile Roux", "GET /people/" + quote("Émile Roux")),
    ("CORP\\nancy", json.dumps({"owner": "CORP\\nancy"})),
    ('Bo "Red" Lee', json.dumps({"name": 'Bo "Red" Lee'})),
]
"""The words of a request, and a tool's result that has them."""


@pytest.fixture
def node(new_daemon: NewDaemon) -> Daemon:
    return start(new_daemon).daemon


def post(node: Daemon, route: str, **body: object) -> None:
    HTTP.post(f"{node.url}/v1/{route}", json=body, headers=node.headers).raise_for_status()


def converse(node: Daemon, name: str, task: str, result: str = "done") -> None:
    session = f"{name}.{secrets.token_hex(4)}.1"
    origin = {"agent": "gateway", "session": session, "project": "desk", "bank": BANK, "unattended": True}
    for kind in [{"type": "prompt", "text": task}, {"type": "tool", "action": "find {}", "observation": result}]:
        post(node, "hook", id=kind["type"], origin=origin, kind=kind)


def record(node: Daemon, name: str, task: str, result: str = "done") -> None:
    post(node, "begin", name=name, task=task)
    post(node, "step", run=f"{name}@1", n=1, action="find {}", observation=result)
    post(node, "end", run=f"{name}@1", outcome="unknown")


def preview(node: Daemon, words: str) -> list[tuple[str, str]]:
    found = node.cli("runs", "drop", "--words", words, "--dry-run")["found"]
    return [(holder["kind"], holder["title"]) for holder in found]


def test_words_are_found_in_each_spelling(node: Daemon) -> None:
    for number, (_, result) in enumerate(SPELLINGS):
        record(node, f"run-{number}", f"Case {number}", result)
        converse(node, f"chat-{number}", f"Case {number}", result)
    for number, (words, _) in enumerate(SPELLINGS):
        assert preview(node, words) == [("run", f"Case {number}"), ("conversation", f"Case {number}")], words
    for other_person in ["Jorn Mollenkamp", "山本次郎", "Åsa Roux"]:
        assert preview(node, other_person) == []
    assert node._run("runs", "drop", "--words", "Щукин").returncode == 2
    for words in ["山本太郎", "Möllenkamp"]:
        assert len(node.cli("runs", "drop", "--words", words)["found"]) == 2


def test_a_value_with_a_marker_selects_only_its_own_conversation(node: Daemon) -> None:
    converse(node, "other", "Customer 70418826936 here.")
    for words, task in [
        ("70418826935", "Customer 70418826935 here."),
        ("customer 70418826935 HERE", "Customer 70418826935 here."),
        ("70418826935", "客户70418826935要求退款。"),
        (UUID.upper(), f"My account is {UUID}."),
        ("+49 171 5550 1234", "Call +49 171 5550 1234 today."),
        ("marigold", "Run `DB_PW=marigold ./seed`."),
    ]:
        converse(node, "chat", f"{task} I sold my loom.")
        assert not node.has_on_disk(task.encode()), task
        assert len(node.cli("runs", "drop", "--words", words)["found"]) == 1
        assert not node.has_on_disk(b"my loom")
    assert len(preview(node, "70418826936")) == 1


def test_a_masked_value_finds_its_example_at_a_site_without_the_run(new_daemon: NewDaemon) -> None:
    owner = start(new_daemon)
    member = join(owner, new_daemon).daemon
    for number, thing in [("70418826935", "loom"), ("70418826936", "lathe")]:
        converse(member, thing, f"Customer {number} here. I sold my {thing}.")
        member.cli("end", thing, "--outcome", "success")
    wait_for(lambda: preview(owner.daemon, "my loom") and preview(owner.daemon, "my lathe"), "both examples")
    assert preview(owner.daemon, "70418826935") == preview(owner.daemon, "my loom")


def test_a_value_that_cannot_be_searched_fails_and_names_a_way(node: Daemon) -> None:
    address = "t.quorn@ferncroft-mail.net"
    assert preview(node, address) == [], "nothing is masked yet"
    values = [address, "10.4.7.19", "/home/tquorn/notes", "db7.ferncroft.internal", "ghp_" + "aB3dE5gH7jK9" * 3]
    record(node, "run", f"Use {' and '.join(values)} with password=Marigold77x")
    converse(node, "chat", "Customer 70418826935 here.")
    for words in [*values, f"Use {address} and", "Marigold77x", "7041882693512"]:
        for flag in ["--dry-run", "--yes"]:
            done = node._run("runs", "drop", "--words", words, flag)
            assert done.returncode == 2, words
            assert "--words REDACTED --dry-run" in done.stdout
    assert node._run("runs", "drop", "--words", "REDACTED").returncode == 2
    assert [kind for kind, _ in preview(node, "REDACTED")] == ["run", "conversation"]

    converse(node, address, "I sold my loom.")
    assert node._run("runs", "drop", "--words", address).returncode == 2, "one match must not hide the masked one"
    assert not node.has_on_disk(b"my loom")


@pytest.mark.parametrize("flags", [[], ["--lessons"]])
def test_a_name_selects_every_run_that_has_it(node: Daemon, flags: list[str]) -> None:
    for task in ["I bought my loom.", "I sold my loom."]:
        converse(node, "ticket", task)
        node.cli("end", "ticket", "--outcome", "success")
    record(node, "ticket", "I miss my loom.")
    converse(node, "ticket-2", "I sold my lathe.")
    report = node.cli("runs", "drop", "ticket", *flags)
    assert flags or len(report["others"]) == 2
    assert not node.has_on_disk(b"my loom")
    assert node.has_on_disk(b"my lathe")


def test_a_killed_drop_of_several_names_can_be_repeated(node: Daemon) -> None:
    names = [f"ticket-{number}" for number in range(12)]
    record(node, names[0], "I sold my loom.")
    for name in names[1:]:
        converse(node, name, "I sold my loom.")
    journals = list((node.home / "hooks/runs").iterdir())
    with ThreadPoolExecutor() as pool:
        drop = pool.submit(node._run, "runs", "drop", *names)
        while all(path.exists() for path in journals) and not drop.done():
            time.sleep(0.001)
        node.kill()
    node.start()
    assert node._run("runs", "drop", *names, "mistyped").returncode == 4
    assert node.cli("runs", "drop", *names)["left"] == []
    assert not node.has_on_disk(b"my loom")

    node.cli("begin", "I sold my lathe.", "--name", names[0])
    assert node._run("runs", "drop", *names).returncode == 4, "a run that is under way is not gone"

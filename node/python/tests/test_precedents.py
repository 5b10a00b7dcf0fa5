"""An agent behind a new site's gateway is told how similar cases were decided, and nothing else of those cases."""

import json
import random
import re
from collections.abc import Callable, Iterator

import httpx
import pytest

from daemons import TIMEOUT, Daemon, wait_for
from gateways import Handler, Json, Received, Upstream, chat, gateway

ACCOUNTS = ["Materials", "Security", "Tipping", "Printing"]
SYSTEM = f"You book the invoices of a town. Reply with the account alone, one of: {'; '.join(ACCOUNTS)}."
LARKSPUR = "Invoice from Larkspur Holdings"


class Desk:
    """A site without a model, and an agent that answers what the test tells it to."""

    def __init__(self, daemon: Daemon, upstream: Upstream, url: str) -> None:
        self.daemon = daemon
        self.upstream = upstream
        self.client = httpx.Client(base_url=url, timeout=TIMEOUT, trust_env=False)
        self.system = SYSTEM
        self.runs = 0
        self.reply = chat("id", None, "")[0]
        upstream.respond = self.respond

    def respond(self, handler: Handler, _: Received) -> None:
        handler.reply(json.dumps(self.reply).encode())

    def post(self, path: str, body: Json, run: str) -> None:
        response = self.client.post(path, json=body, headers={"Folklore-Run": run})
        assert response.is_success, response.text

    def ask(self, task: object, answer: str | Json = "Materials", **request: object) -> str:
        """Play a new run, and return its name. An `answer` that is no text has the arguments of a call."""
        self.runs += 1
        is_call = not isinstance(answer, str)
        self.reply = chat(f"id{self.runs}", json.dumps(answer) if is_call else None, str(answer))[0]
        if is_call:
            self.reply["choices"][0]["message"]["tool_calls"][0]["function"]["name"] = "book"
        messages = [{"role": "system", "content": self.system}, {"role": "user", "content": task}]
        self.post("/v1/chat/completions", {"model": "agent", "messages": messages, **request}, f"run-{self.runs}")
        return f"run-{self.runs}"

    def grade(self, run: str, **grade: str) -> None:
        self.post("/folklore/end", grade, run)

    def book(self, task: object, right: str, answer: str = "Materials") -> str:
        run = self.ask(task, answer)
        self.grade(run, **{"outcome": "success"} if answer == right else {"outcome": "failure", "expected": right})
        return run

    def added(self) -> str:
        """What the latest prompt had beyond the agent's own text."""
        prompt = json.dumps(self.upstream.received[-1].json["messages"], ensure_ascii=False).replace("\\n", "\n")
        return "".join(re.findall(r"(?s)BEGIN FOLKLORE.*?END FOLKLORE", prompt))

    def told(self, task: object, answer: str | Json = "Materials", **request: object) -> list[str]:
        self.ask(task, answer, **request)
        return re.findall(r"(?m)^\| (.*)$", self.added())


@pytest.fixture
def desk(new_daemon: Callable[[], Daemon], upstream: Upstream) -> Iterator[Desk]:
    daemon = new_daemon()
    daemon.cli("fleet", "init", "--upstream", upstream.url)
    with gateway(daemon, upstream.url) as url:
        yield Desk(daemon, upstream, url)


def book_others(desk: Desk) -> None:
    desk.book("Invoice from Bramwell Supplies", "Materials")
    desk.book("Invoice from Tern Press", "Printing")


def table(desk: Desk, *rows: tuple[str, str]) -> str:
    path = desk.daemon.home.parent / "cases.csv"
    path.write_text("input,expected\n" + "".join(f"{task},{answer}\n" for task, answer in rows))
    return str(path)


def test_counts_follow_each_grade_at_once_and_outlast_a_crash(desk: Desk) -> None:
    book_others(desk)
    runs = [desk.book(f"{LARKSPUR}, signed by {clerk}", "Tipping") for clerk in ("Ondrusek", "Quiroga", "Palomares")]
    assert desk.told(f"{LARKSPUR} over 655.00") == ["Larkspur Holdings: Tipping 3"]
    assert len(desk.added()) / 4 < 150

    desk.grade(runs[0], outcome="failure", expected="Tipping")
    desk.grade(runs[1], outcome="failure")
    assert desk.told(LARKSPUR) == ["Larkspur Holdings: Tipping 3"]
    desk.grade(runs[0], outcome="failure", expected="Security")
    assert desk.told(LARKSPUR) == ["Larkspur Holdings: Tipping 2; Security 1"]
    desk.grade(runs[0], outcome="success")
    desk.daemon.cli("runs", "drop", runs[1])
    assert not desk.daemon.has_on_disk(b"Quiroga")

    desk.daemon.start().kill()
    desk.daemon.start()
    wait_for(lambda: desk.told(LARKSPUR), "the gateway's new connection")
    assert desk.told(LARKSPUR) == ["Larkspur Holdings: Materials 1; Tipping 1"]


def test_an_import_counts_once_and_its_undo_and_an_erasure_take_it_back(desk: Desk) -> None:
    rows = [(LARKSPUR, "Tipping"), (LARKSPUR, "Tipping"), (f"{LARKSPUR} via Vantongeren", "Security")]
    path = table(desk, *rows, ("Invoice from Tern Press", "Printing"))
    desk.daemon.cli("import", path)
    desk.daemon.cli("import", path)
    assert desk.told(LARKSPUR) == ["Larkspur Holdings: Tipping 2; Security 1"]
    desk.daemon.cli("runs", "drop", "--words", "Vantongeren")
    assert not desk.daemon.has_on_disk(b"Vantongeren")
    assert desk.told(LARKSPUR) == ["Larkspur Holdings: Tipping 2"]
    desk.daemon.cli("import", "--undo")
    assert desk.told(LARKSPUR) == []


def test_a_case_outlasts_its_run_unless_the_operator_sets_the_limit(desk: Desk) -> None:
    book_others(desk)
    first = desk.book(f"{LARKSPUR} via Vantongeren", "Tipping")
    desk.book(LARKSPUR, "Tipping")
    daemon = desk.daemon.start()

    def limit(**request: object) -> Json:
        body = {"set": {"keep_seconds": 1}, **request}
        url = f"{daemon.url}/v1/runs/retention"
        return httpx.post(url, json=body, headers=daemon.headers, timeout=TIMEOUT, trust_env=False).json()

    wait_for(lambda: limit(keeps_cases=True)["kept"] == 0, "the runs' expiry")
    assert desk.told(LARKSPUR) == ["Larkspur Holdings: Tipping 2"]
    daemon.cli("runs", "drop", first)
    assert not daemon.has_on_disk(b"Vantongeren")
    assert desk.told(LARKSPUR) == ["Larkspur Holdings: Tipping 1"]
    limit()
    assert desk.told(LARKSPUR) == []


def test_codes_and_any_script_match_but_masked_values_do_not(desk: Desk) -> None:
    book_others(desk)
    desk.book("Order of XK-4471-B", "Security")
    desk.book("山田商事の四月分", "Printing")
    desk.book("Sent by ledger@larkspur-holdings.co", "Tipping")
    assert desk.told("Three more xk-4471-b") == ["xk-4471-b: Security 1"]
    assert desk.told("Three more XK-4471-C") == []
    assert desk.told("山田商事からの請求書") == ["山田商事: Printing 1"]
    assert desk.told("Ask ledger@larkspur-holdings.co") == []


def test_a_schema_lists_the_labels_of_a_calls_fields(desk: Desk) -> None:
    desk.system = "You book the invoices of a town, each with one call of your tool."
    fields = {"account": {"enum": ACCOUNTS}, "payee": {"type": "string"}}
    tools = [{"type": "function", "function": {"name": "book", "parameters": {"properties": fields}}}]
    for task, account in [(LARKSPUR, "Tipping"), ("Invoice from Tern Press", "Printing"), (LARKSPUR, "Tipping")]:
        desk.grade(desk.ask(task, {"account": account, "payee": "Oriel Vantongeren"}, tools=tools), outcome="success")
    assert desk.told(LARKSPUR, tools=tools) == ["Larkspur Holdings: account = Tipping 2"]


def test_a_case_with_an_image_counts_only_for_that_image(desk: Desk) -> None:
    def with_image(data: str) -> list[Json]:
        image = {"type": "image_url", "image_url": {"url": f"data:image/png;base64,{data}"}}
        return [{"type": "text", "text": LARKSPUR}, image]

    book_others(desk)
    desk.book(with_image("AAAA"), "Tipping")
    assert desk.told(with_image("AAAA")) == ["Larkspur Holdings: Tipping 1"]
    assert desk.told(with_image("BBBB")) == []
    assert desk.told(LARKSPUR) == []


def test_an_agent_that_writes_prose_gets_none_and_leaves_no_case(desk: Desk) -> None:
    desk.daemon.cli("import", table(desk, (LARKSPUR, "Tipping"), ("Invoice from Tern Press", "Printing")))
    reply = "Thank you for your invoice, which I have booked to Materials."
    assert desk.told(LARKSPUR, reply) == ["Larkspur Holdings: Tipping 1"]
    desk.book("Invoice from Osprey Skips", "Tipping", reply)
    assert desk.told(LARKSPUR, reply) == []
    assert all(b"Osprey" not in path.read_bytes() for path in (desk.daemon.home / "episodes/precedents").iterdir())


def test_an_existing_site_keeps_and_gives_nothing_new(desk: Desk) -> None:
    desk.daemon.restart_with_edit("[precedents]\nenabled = true")
    desk.book(LARKSPUR, "Tipping")
    desk.daemon.cli("import", table(desk, (LARKSPUR, "Tipping")))
    assert desk.told(LARKSPUR) == []
    assert not (desk.daemon.home / "episodes/precedents").exists()


def test_precedents_stop_once_many_noisy_cases_show_no_gain(desk: Desk) -> None:
    rng = random.Random(1)
    suppliers = [private_word(rng) for _ in range(30)]
    noise = [(f"Invoice from {rng.choice(suppliers)}", rng.choice(ACCOUNTS)) for _ in range(2_000)]
    desk.daemon.cli("import", table(desk, *noise))
    assert desk.told(f"Invoice from {suppliers[0]}") == []

    usual = {supplier: rng.choice(ACCOUNTS) for supplier in suppliers}
    later = [rng.choice(suppliers) for _ in range(2_000)]
    rows = [(f"Bill from {it}", usual[it] if rng.random() > 0.15 else rng.choice(ACCOUNTS)) for it in later]
    desk.daemon.cli("import", table(desk, *rows))
    assert all(usual[it] in desk.told(f"Bill from {it}")[0].split(";")[0] for it in suppliers[:10])


def private_word(rng: random.Random) -> str:
    return "".join(rng.choice("bdfgklmnprstvz") + rng.choice("aeiou") for _ in range(4)).capitalize()


@pytest.mark.parametrize("is_record", [False, True], ids=["labels", "records"])
def test_no_private_word_reaches_another_runs_prompt(desk: Desk, is_record: bool) -> None:
    """Each customer returns with unlike requests, and some right answers are that customer's own repeated words."""
    rng = random.Random(7)
    desk.system = f"{SYSTEM} A record has an account and a note."
    customers = [[private_word(rng) for _ in range(3)] for _ in range(8)]
    goods = {"gravel": "Materials", "padlocks": "Security", "skips": "Tipping", "leaflets": "Printing"}
    requests = ["{} has ordered {}", "Please pay {} for the {}", "{} complains about late {}", "Quote of {}: {}"]
    planted = {word for customer in customers for word in customer}
    prompts_with_precedents = 0
    for _ in range(80):
        name, street, secret = rng.choice(customers)
        item = rng.choice(list(goods))
        once = private_word(rng)
        planted.add(once)
        task = f"{rng.choice(requests).format(name, item)}. Reference {once}."
        free = rng.choice([f"{street} Lane", f"12 {street} Lane", secret, f"ask {once}", f"{name} {secret}"])
        if is_record:
            answer = json.dumps({"account": goods[item], "note": free, secret: "Tipping"})
        else:
            answer = free if rng.random() < 0.4 else goods[item]
        run = desk.ask(task, answer if rng.random() < 0.5 else "Materials")
        given = desk.added().lower()
        assert [word for word in planted - {name, once} if word.lower() in given] == [], given
        prompts_with_precedents += goods[item].lower() in given
        desk.grade(run, outcome="failure", expected=answer)
    assert prompts_with_precedents > 40

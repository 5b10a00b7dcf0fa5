"""A value reaches a tool as the script got or wrote it, or the script stops before that call."""

import json
import random
import struct

import pytest

from daemons import Daemon
from gateways import Upstream, gateway
from script_route import ScriptRoute

TOOLS = ["read", "write"]
SEEDS = range(8)
VALUES_PER_SEED = 60
NUMBERS = ["0", "-0", "0.0", "-0.0", "1", "1.0", "1.00", "1e0", "1.5", "1.50", "0.1", "0.10000000000000001", "1E+2"]
NUMBERS += ["2147483648", "2147483648.0", "9007199254740991", "9007199254740993", "1e+16", "1e21", "1e-400", "5e-324"]
KEYS = ["b", "a", "", "0", "7", "10", "2024", "-1", "01", "4294967295", "__proto__", "toJSON", "length", "größe"]
CHARACTERS = 'ab 1"\\/\n\t\x00\x7f\u00e9\u200c\u2028\u4e2d\U0001f6df'


@pytest.fixture
def route(daemon: Daemon) -> ScriptRoute:
    return ScriptRoute.of_daemon(daemon)


def random_number(rng: random.Random) -> str:
    match rng.randrange(5):
        case 0:
            return str(rng.randint(-(10 ** rng.randint(1, 30)), 10 ** rng.randint(1, 30)))
        case 1:
            return f"{rng.randint(-99, 99)}.{rng.randrange(10 ** rng.randint(1, 25)):02}"
        case 2:
            # Any float: its sign and its top exponent bit are clear, so it is finite.
            return repr(struct.unpack("<d", rng.getrandbits(62).to_bytes(8, "little"))[0] * rng.choice([1, -1e300]))
        case _:
            return rng.choice(NUMBERS)


def random_json(rng: random.Random, depth: int = 0) -> str:
    match rng.randrange(6 if depth < 4 else 4):
        case 0:
            return rng.choice(["null", "true", "false"])
        case 1:
            return json.dumps("".join(rng.choices(CHARACTERS, k=rng.randrange(6))), ensure_ascii=rng.random() < 0.5)
        case 2 | 3:
            return random_number(rng)
        case 4:
            return f"[{', '.join(random_json(rng, depth + 1) for _ in range(rng.randrange(5)))}]"
        case _:
            keys = rng.sample(KEYS, rng.randrange(6))
            fields = [f"{json.dumps(key)}: {random_json(rng, depth + 1)}" for key in keys]
            return "{" + ", ".join(fields) + "}"


def spelled(text: str) -> object:
    """The value of a text, with its numbers' digits and its keys' order."""

    def number(digits: str) -> tuple[str, str]:
        return ("number", digits)

    return json.loads(text, parse_int=number, parse_float=number, object_pairs_hook=lambda pairs: ("object", pairs))


def written(route: ScriptRoute, code: str, result: str = "") -> tuple[list[str], str]:
    """Gives `text` to the code. Returns the arguments of its calls as text, and what the model reads."""
    reply = route.answer(route.start(f'const [text] = yield [["read", {{}}]];\n{code}', TOOLS), result)
    arguments = []
    while calls := reply.raise_for_status().json()["calls"]:
        for call in calls:
            assert f'"arguments":{call["arguments_json"]}' in reply.text
            arguments.append(call["arguments_json"])
        reply = route.answer(reply.json(), *["done"] * len(calls))
    return arguments, reply.json()["text"]


@pytest.mark.parametrize("seed", SEEDS)
def test_any_json_value_reaches_the_next_tool_with_its_digits_and_its_order(route: ScriptRoute, seed: int) -> None:
    rng = random.Random(seed)
    values = [random_json(rng) for _ in range(VALUES_PER_SEED)]
    document = f"[{', '.join(values)}]"
    code = """
        const all = JSON.parse(text);
        yield [all, structuredClone(all), JSON.stringify(all)].map(value => ["write", {value}]);
    """
    (whole, cloned, as_text), _ = written(route, code, document)
    assert spelled(whole) == spelled(cloned) == spelled(f'{{"value": {document}}}')
    assert spelled(json.loads(as_text)["value"]) == spelled(document)
    for value in values[:10]:
        [alone], _ = written(route, 'yield [["write", {value: JSON.parse(text)}]]', value)
        assert spelled(alone) == spelled(f'{{"value": {value}}}')


ROW = '{"id": 1839204756123456821, "other": 1839204756123456800, "price": 1.0, "rate": 0.123456789012345678901, "n": 1}'
EXACT = {
    "{id: row.id, price: row.price, rate: row.rate}": (
        '{"id":1839204756123456821,"price":1.0,"rate":0.123456789012345678901}'
    ),
    "{page: 1, n: row.n, sum: row.price + 2, half: row.rate > 0.1}": '{"page":1,"n":1,"sum":3,"half":true}',
    '{path: `/mail/${row.id}`, joined: "#" + row.id}': (
        '{"path":"/mail/1839204756123456821","joined":"#1839204756123456821"}'
    ),
    "{same: row.id === row.other, known: row.id === 1839204756123456821}": '{"same":false,"known":true}',
    "{id: 1839204756123456821, text: '1839204756123456821'}": '{"id":1839204756123456821,"text":"1839204756123456821"}',
    "{ids: [row.id, row.other].sort((a, b) => a - b)}": '{"ids":[1839204756123456800,1839204756123456821]}',
    "{id: JSON.parse(text, (key, value) => value).id}": '{"id":1839204756123456821}',
    "{sort: {urgency: -1, age: -1}, left: undefined}": '{"sort":{"urgency":-1,"age":-1}}',
    "{years: new Map([[2026, 1], [2025, 2]]), tags: new Set('ba')}": '{"years":{"2026":1,"2025":2},"tags":["b","a"]}',
    "{due: new Date(0), x: 0.1 + 0.2}": '{"due":"1970-01-01T00:00:00.000Z","x":0.30000000000000004}',
}
REFUSED = {
    "{amount: parseFloat('$4.50')}": '"amount" is NaN',
    "{amounts: [1, 1 / 0]}": "item 1 of a list is Infinity",
    "{ids: [row.key]}": "item 0 of a list is undefined",
    "{id: Number(row.id)}": "may have been rounded",
    "{id: parseInt('1839204756123456821')}": "may have been rounded",
    "{title: 'Pump 🚨'.slice(0, 6)}": '"title" has half of a Unicode character',
    "{due: new Date('soon')}": '"due" is an invalid date',
    "{name: text.trim}": '"name" is a function',
    "{body: JSON.stringify({amount: NaN})}": '"body" has JSON in which "amount" is NaN',
}


def test_a_script_passes_on_what_it_has_read_or_written(daemon: Daemon, upstream: Upstream) -> None:
    code = f"const row = JSON.parse(text); yield [{', '.join(f'[`write`, {it}]' for it in EXACT)}];"
    with gateway(daemon, upstream.url) as url:
        arguments, text = written(ScriptRoute.of_gateway(url), code, ROW)
    assert arguments == list(EXACT.values()), text


def test_a_script_stops_before_a_round_with_a_value_that_would_change(route: ScriptRoute) -> None:
    for expression, problem in REFUSED.items():
        code = f'const row = JSON.parse(text); yield [["read", {{}}], ["write", {expression}]];'
        arguments, text = written(route, code, ROW)
        assert arguments == []
        assert "The script stopped: TypeError: write was not called: " in text
        assert problem in text

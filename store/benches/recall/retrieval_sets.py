"""Builds the recall benchmark's sets from checkouts of public data. store/benches/recall/README.md lists the sources.

A hash assigns each topic, with its lessons and queries, to the tuning or the held-out split. Each split has its own
languages and its own model-written chat wrappers (chat.json). The COVID questions and the abstracts are held out
entirely, and so are the few tldr pages of the held-out languages.
"""

import csv
import gzip
import hashlib
import json
import math
import re
import subprocess
import zipfile
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

TOPICS = 120
# These sets have few lessons for each topic, so they get more topics.
LARGE_SETS = {"abstracts", "code", "compiler", "conversations", "faq"}
LARGE_TOPICS = 600
QUERIES = 100
OFF_TOPIC = 60
SMALL_BANKS = 4
# One topic in this many is left out of the bank. Its queries are the near misses.
OMIT_ONE_IN = 6
LANGUAGES = {"tuning": ["de", "es", "ru", "zh"], "held-out": ["ar", "el", "hi", "ro", "th", "tr"]}
# The queries of a split's same-language sets add up to this many full sets, and so do the cross-language ones.
FOREIGN_SETS = 2
CRANFIELD = "cran.all.1400", "cran.qry"
# Languages outside XQuAD, in the same format.
OTHER_PASSAGES = {
    "fa": "PersianQA/dataset/pqa_test.json",
    "it": "squad-it/SQuAD_it-test.json.gz",
    "no": "NorQuAD/data/evaluation/wiki/test_dataset_flattened.json",
    "pt_BR": "faquad/data/dataset.json",
}


@dataclass
class Topic:
    """Lessons, as task and text, that each answer all of the queries."""

    name: str
    lessons: list[tuple[str, str]]
    queries: list[str]


@dataclass
class RetrievalSet:
    name: str
    language: str
    lessons: list[tuple[str, str]] = field(default_factory=list)
    # By kind: each query with the indices of its relevant lessons.
    queries: dict[str, list[tuple[str, list[int]]]] = field(default_factory=dict)


def digest(value: object) -> int:
    return int.from_bytes(hashlib.sha256(str(value).encode()).digest()[:8], "big")


def read_json(path: Path) -> Any:
    return json.loads(gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_text())


def read_csv(path: Path) -> list[list[str]]:
    with path.open(newline="") as file:
        return list(csv.reader(file))[1:]


def grouped(pairs: Iterable[Iterable[str]]) -> dict[str, list[str]]:
    groups = defaultdict(list)
    for text, label in pairs:
        groups[label].append(text.strip())
    return {label: sorted(set(texts), key=digest) for label, texts in groups.items()}


def intents(pairs: Iterable[Iterable[str]]) -> Iterator[Topic]:
    for label, texts in grouped(pairs).items():
        yield Topic(label, [(text, text) for text in texts[:3]], texts[3:9])


def examples(page: Path) -> list[tuple[str, str]]:
    """The descriptions and commands of a tldr page."""
    return re.findall(r"^- (.+).\n\n`(.+)`", re.sub(r"[][{}]", "", page.read_text()), re.M)


def shell(root: Path) -> Iterator[Topic]:
    requests, commands = ((root / f"nl2bash/data/bash/all.{end}").read_text().split("\n") for end in ("nl", "cm"))
    pairs = zip(requests, commands, strict=True)
    simple = ((text, line.split()[0]) for text, line in pairs if re.fullmatch(r"\w+ [^|`(;]+", line))
    for command, texts in grouped(simple).items():
        for page in sorted(root.glob(f"tldr/pages/[cl]*/{command}.md"))[:1]:
            yield Topic(command, [(task, f"{task}\n{line}") for task, line in examples(page)], texts[:5])


def translations(root: Path, language: str) -> Iterator[Topic]:
    for page in sorted(root.glob(f"tldr/pages.{language}/common/*.md")):
        original = root / "tldr/pages/common" / page.name
        ours, theirs = examples(page), examples(original) if original.exists() else []
        if len(ours) == len(theirs) > 2:
            yield Topic(page.stem, [(theirs[1][0], "\n".join(theirs[1]))], [ours[1][0]])


def descriptions(root: Path, language: str) -> Iterator[Topic]:
    for page in sorted(root.glob(f"tldr/pages.{language}/common/*.md")):
        yield Topic(page.stem, [], [text for text, _ in examples(page)])


def passages(root: Path, language: str) -> Iterator[Topic]:
    path = root / OTHER_PASSAGES.get(language, f"xquad/xquad.{language}.json")
    # NorQuAD repeats a paragraph for each of its questions.
    topics: dict[str, Topic] = {}
    for number, article in enumerate(read_json(path)["data"]):
        for paragraph in article["paragraphs"][:3]:
            text = paragraph["context"].strip("\ufeff ")[:1500]
            topic = topics.setdefault(text, Topic(str(number), [(text[:60], text)], []))
            topic.queries += [qa["question"].strip() for qa in paragraph["qas"] if qa["answers"]]
    yield from topics.values()


def issues(root: Path) -> Iterator[Topic]:
    for path in sorted(root.glob("django/*.traj.json")):
        prompt = read_json(path)["messages"][1]["content"]
        title, _, body = prompt.split("description:\n", 1)[1].split("</pr_description>")[0].partition("\n")
        yield Topic(path.name, [(title, title)], [body.removeprefix("Description").strip()])


def covid(root: Path) -> Iterator[Topic]:
    rows = read_csv(root / "COVID-QA/data/eval_question_similarity_en.csv")
    for question, texts in grouped((second, first) for first, second, same in rows if same == "1").items():
        yield Topic(question, [(question, question)], texts)


def untitled(text: str) -> tuple[str, str]:
    return " ".join(text.split())[:60], text[:1500]


def functions(root: Path) -> Iterator[Topic]:
    rows = [row for path in sorted(root.glob("CoCLR/data/search/*-500.json")) for row in read_json(path)]
    for code, texts in grouped((row["doc"], row["code"]) for row in rows).items():
        yield Topic(code, [(code.partition("\n")[0], code[:1500])], texts)


def tools(root: Path) -> Iterator[Topic]:
    requests = grouped(read_csv(root / "MetaTool/dataset/data/all_clean_data.csv"))
    for name, description in read_json(root / "MetaTool/dataset/plugin_des.json").items():
        yield Topic(name, [(name, description)], requests.get(name, [])[:5])


def faq(root: Path) -> Iterator[Topic]:
    for path in sorted(root.glob("perlfaq/lib/perlfaq?.pod")):
        text = re.sub(r"\b[BCFIL]<([^<>]*)>", r"\1", re.sub(r"\bX<[^>]*>|\(contributed by .*\)", "", path.read_text()))
        for question, answer in re.findall(r"^=head2 (.+)\n((?s:.+?))(?=^=head)", text, re.M):
            yield Topic(question, [untitled(answer.strip())], [question])


def compile_examples(scratch: Path) -> Iterator[tuple[str, str, str]]:
    """Each error code of rustc with its explanation's prose, and the message for the explanation's first example."""
    for code in (f"E{number:04}" for number in range(1, 800)):
        page = subprocess.run(["rustc", "--explain", code], capture_output=True, text=True).stdout
        parts = re.split(r"^```.*\n", page, flags=re.M)
        if len(parts) < 3 or "no longer emitted" in page:
            continue
        source = parts[1] if "fn main" in parts[1] else f"fn main() {{\n{parts[1]}}}"
        command = ["rustc", "-", "--edition=2021", "--error-format=short", "--emit=metadata=-"]
        errors = subprocess.run(command, input=source.encode(), capture_output=True, cwd=scratch).stderr.decode()
        for message in re.findall(rf"error\[{code}\]: (.+)", errors)[:1]:
            yield code, "".join(parts[::2]).replace("Erroneous code example:", ""), message


def compiler(root: Path) -> Iterator[Topic]:
    cache = root / "rustc.json"
    if not cache.exists():
        cache.write_text(json.dumps(list(compile_examples(root))))
    for code, prose, message in read_json(cache):
        yield Topic(code, [(" ".join(prose.partition("\n\n")[0].split()), prose[:1500])], [message])


def conversations(root: Path) -> Iterator[Topic]:
    with zipfile.ZipFile(root / "locomo/data/locomo10.zip") as archive:
        for name in sorted(name for name in archive.namelist() if name.endswith(".json")):
            record = json.loads(archive.read(name))
            turns = (turn for key, session in record.items() if re.fullmatch(r"session_\d+", key) for turn in session)
            texts = {turn["dia_id"]: f"{turn['speaker']}: {turn['text']}" for turn in turns}
            # Category 5 has no answer.
            pairs = ((qa["question"], *qa["evidence"]) for qa in record["qa"] if qa["category"] != 5)
            for turn, questions in grouped(pair for pair in pairs if len(pair) == 2 and pair[1] in texts).items():
                yield Topic(name, [untitled(texts[turn])], questions)


def abstracts(root: Path) -> Iterator[Topic]:
    folder = root / "cranvectors"
    papers, questions = (re.split(r"^\.I .*\n", (folder / name).read_text(), flags=re.M) for name in CRANFIELD)
    # A paper belongs to the question that it answers best. Grade 1 is the best, and -1 marks the question's source.
    rows = [list(map(int, line.split())) for line in (folder / "cranqrel").read_text().splitlines()]
    owners = {paper: question for question, paper, grade in sorted(rows, key=lambda row: -row[2]) if 0 < grade < 4}
    for question, numbers in grouped((str(paper), str(question)) for paper, question in owners.items()).items():
        fields = ([" ".join(part.split()) for part in re.split(r"^\.\w$", papers[int(n)], flags=re.M)] for n in numbers)
        lessons = [(parts[1], parts[-1][:1000]) for parts in fields if parts[1] and parts[-1]][:2]
        yield Topic(question, lessons, [" ".join(questions[int(question)].split()[1:])])


def bury(query: str, chat: list[str]) -> str:
    """The query as one paragraph among about 150 words of chat."""
    paragraphs = [wrapper.format("").strip() for wrapper in chat]
    paragraphs.insert(digest(query) % (len(chat) + 1), query)
    return "\n\n".join(paragraphs)


def literal_queries(lessons: list[tuple[str, str]]) -> dict[str, list[tuple[str, list[int]]]]:
    """Queries that are drawn from a lesson: an identifier that only it has, and three of its words in any order."""
    texts = [f"{task}\n{text}" for task, text in lessons]
    words = [set(re.findall(r"\b[a-z]{5,}\b", text.lower())) for text in texts]
    identifiers, keywords = [], []
    for number, text in enumerate(texts):
        names = sorted(set(re.findall(r"\b[a-z]+(?:_[a-z]+|[A-Z][a-z]+)+\b", text)), key=digest)
        unique = [name for name in names if sum(name in other for other in texts) == 1]
        identifiers += [(name, [number]) for name in unique[:1]]
        chosen = sorted(words[number], key=lambda word: digest((number, word)))[:3]
        if len(chosen) == 3:
            keywords.append((" ".join(chosen), [number]))
    return {"identifier": sorted(identifiers, key=digest)[:QUERIES], "keywords": sorted(keywords, key=digest)[:QUERIES]}


def assemble(name: str, language: str, topics: list[Topic], off_topic: list[str], chat: list[str]) -> RetrievalSet:
    result = RetrievalSet(name, language)
    plain, near = [], []
    topics = sorted(topics, key=lambda topic: digest(topic.lessons))[: LARGE_TOPICS if name in LARGE_SETS else TOPICS]
    for number, topic in enumerate(topics):
        if number % OMIT_ONE_IN == 0:
            near += topic.queries
            continue
        first = len(result.lessons)
        result.lessons += topic.lessons
        plain += [(query, list(range(first, len(result.lessons)))) for query in topic.queries]
    result.queries = {
        "plain": sorted(plain, key=digest)[:QUERIES],
        "off-topic": [(query, []) for query in off_topic],
        "near-miss": [(query, []) for query in sorted(near, key=digest)[: QUERIES // 4]],
    }
    for kind, source in ("chatty", "plain"), ("chatty off-topic", "off-topic"):
        queries = enumerate(result.queries[source])
        result.queries[kind] = [(chat[n % len(chat)].format(text), right) for n, (text, right) in queries]
    if language == "en":
        for kind, source in ("long", "plain"), ("long off-topic", "off-topic"):
            result.queries[kind] = [(bury(text, chat), right) for text, right in result.queries[source][::3]]
        result.queries |= literal_queries(result.lessons)
    if name == "compiler":
        result.queries["error"] = [(f"error: {text}", right) for text, right in result.queries["plain"]]
    return result


def thinned(sets: list[RetrievalSet]) -> list[RetrievalSet]:
    """Cuts the sets' queries proportionally, so that more languages do not change the mix of the pooled figures."""
    for kind in sets[0].queries:
        full = OFF_TOPIC if "off-topic" in kind else QUERIES // 4 if kind == "near-miss" else QUERIES
        total = sum(len(one.queries[kind]) for one in sets)
        for one in sets:
            del one.queries[kind][math.ceil(len(one.queries[kind]) * FOREIGN_SETS * full / total) :]
    return sets


def build(root: Path, split: str, languages: list[str] | None = None) -> Iterator[RetrievalSet]:
    chat = read_json(Path(__file__).with_name("chat.json"))[split]

    def half(topics: Iterable[Topic]) -> list[Topic]:
        return [topic for topic in topics if (digest(topic.name) % 2 == 1) == (split == "held-out")]

    def sample(*sources: list[Topic]) -> list[str]:
        pools = (sorted({query for topic in source for query in topic.queries}, key=digest) for source in sources)
        return [query for pool in pools for query in pool[: OFF_TOPIC // len(sources)]]

    banking = half(intents(read_csv(root / "task-specific-datasets/banking_data/test.csv")))
    assistant = half(intents(read_json(root / "oos-eval/data/data_full.json")["test"]))
    # The chat wrappers are small talk, so they would be on topic for these intents.
    domains = read_json(root / "oos-eval/data/domains.json")
    assistant = [topic for topic in assistant if topic.name not in domains["small_talk"] + domains["meta"]]
    commands, reports, wikipedia = half(shell(root)), half(issues(root)), half(passages(root, "en"))
    english = [
        ("shell", commands, sample(banking, assistant, wikipedia)),
        ("issues", reports, sample(banking, assistant, wikipedia)),
        ("banking", banking, sample(commands, reports, wikipedia)),
        ("assistant", assistant, sample(commands, reports, wikipedia)),
        ("passages", wikipedia, sample(commands, reports, banking)),
        ("code", half(functions(root)), sample(banking, assistant, wikipedia)),
        ("faq", half(faq(root)), sample(banking, assistant, wikipedia)),
        ("compiler", half(compiler(root)), sample(commands, banking, wikipedia)),
        ("tools", half(tools(root)), sample(commands, reports, wikipedia)),
        ("conversations", half(conversations(root)), sample(commands, reports, banking)),
    ]
    if split == "held-out":
        english.append(("covid", list(covid(root)), sample(commands, banking, wikipedia)))
        english.append(("abstracts", list(abstracts(root)), sample(commands, banking, wikipedia)))
    for name, topics, off_topic in english:
        yield assemble(name, "en", topics, off_topic, chat["en"])
    same, cross = [], []
    for code in languages or LANGUAGES[split]:
        texts, pages = half(passages(root, code)), translations(root, code)
        requests = list(pages) if split == "held-out" else half(pages)
        same.append(assemble(f"passages-{code}", code, texts, sample(list(descriptions(root, code))), chat[code]))
        cross.append(assemble(f"shell-from-{code}", f"{code}-en", requests, sample(texts), chat[code]))
    yield from thinned(same) + thinned(cross)


def small_banks(data: RetrievalSet, size: int) -> Iterator[RetrievalSet]:
    """Disjoint banks of up to `size` lessons. Each gets the queries it can answer, and a part of the off-topic ones."""
    answers = list(dict.fromkeys(right[0] for _, right in data.queries["plain"]))
    for number in range(SMALL_BANKS):
        kept = answers[number::SMALL_BANKS][:size]
        bank = RetrievalSet(data.name, data.language, [data.lessons[n] for n in kept])
        for kind, queries in data.queries.items():
            answerable = [(text, [kept.index(right[0])]) for text, right in queries if right and right[0] in kept]
            bank.queries[kind] = queries[number::SMALL_BANKS] if "off-topic" in kind else answerable
        yield bank


def distractors(sources: list[Path], count: int) -> list[str]:
    """Distinct comment and docstring paragraphs of the Rust and Python files below `sources`."""
    found: dict[str, None] = {}
    paths = (path for source in sources for path in source.rglob("*") if path.suffix in (".rs", ".py"))
    for path in sorted(filter(Path.is_file, paths), key=lambda path: digest(path.parts[-3:])):
        text = path.read_text(errors="ignore")[:200_000]
        for paragraph in re.findall(r'(?:^ *(?://[/!]? |# |""")[A-Za-z`].*\n)+', text, re.M):
            words = re.sub(r'//[/!]?|#|"""', " ", paragraph).split()
            if sum(map(str.isalpha, words)) >= 7:
                found[" ".join(words)[:400]] = None
        if len(found) >= count:
            return list(found)[:count]
    raise SystemExit(f"found only {len(found)} of {count} paragraphs: name more source folders")


def merged(root: Path, split: str) -> RetrievalSet:
    """The English sets as one bank, to be padded with distractors. CLINC's out-of-scope queries are off topic."""
    outside = read_json(root / "oos-eval/data/data_full.json")["oos_test" if split == "held-out" else "oos_val"]
    chat = read_json(Path(__file__).with_name("chat.json"))[split]["en"]
    result = assemble("merged", "en", [], sorted((text for text, _ in outside), key=digest)[:200], chat)
    for part in build(root, split):
        if part.language == "en" and part.name != "assistant":
            for kind in "plain", "chatty", "long":
                offset = len(result.lessons)
                result.queries[kind] += [(text, [offset + n for n in right]) for text, right in part.queries[kind]]
            result.lessons += part.lessons
    return result

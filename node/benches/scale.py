"""Grows one bank through the daemon and measures it at several sizes, beside LanceDB. Linux only.

Prints one JSON line per measurement. Needs `pip install numpy lancedb==0.42.1`, and 10 GB for two million lessons.

Each lesson has about 500 characters. A short query is one sentence of a lesson and a long query is four, with the words
shuffled and half of them dropped or replaced. A warm query is asked a second time. A lesson is found if it is among the
first ten hits, which tests the indexes and not relevance. Only Folklore may abstain, which counts as not found.

LanceDB runs hybrid search in this process. With `--only-refined`, it probes 50 lists of IVF-PQ, and rescores ten times
as many candidates as it returns. It stores one vector for each lesson instead of two, and does not parse, embed, redact
or sign.

A query-only member then asks the same queries through libp2p on loopback. Its CPU time includes the holder's.

`--procedures` loads pairs of a subquestion and its subroutine, as in Reasoning Memory. It recalls them as the Python
client does: by kind, and without a threshold.
"""

import argparse
import json
import os
import random
import re
import shutil
import subprocess
import sysconfig
import time
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

WEIGHTS = Path(__file__).parents[2] / "store/weights/static256.bin"
SOURCE_WORDS = 5_000_000
PHRASE_WORDS = 4
TOPIC_WORDS = 4_000
# The longest title that a lesson may have.
TITLE_BYTES = 200
# Longer than the daemon takes to notice that writes have stopped.
IDLE_SECONDS = 12
# Lessons per imported file. Generating one takes less time than the daemon needs to notice a pause.
CHUNK_LESSONS = 100_000
# Growth stops while the disk still has room to rebuild the vector index, and at least the reserve.
REBUILD_BYTES_PER_LESSON = 1_100
RESERVED_BYTES = 7 << 30

Vectors = NDArray[np.float32]
Figures = dict[str, Any]


def read_prose(roots: list[Path]) -> list[str]:
    """The words of the distinct lines of prose in source files and documentation."""
    prose = re.compile(r"^[ \t/!#*]*([A-Za-z][^\s=(]* [a-z]+ [a-z]+ [ -~]{20,200})$", re.MULTILINE)
    paths = sorted(path for root in roots for path in root.rglob("*") if path.suffix in (".py", ".rs", ".md", ".rst"))
    seen: set[str] = set()
    words: list[str] = []
    for path in filter(Path.is_file, paths):
        for line in prose.findall(path.read_text(errors="ignore")[:200_000]):
            if line not in seen:
                seen.add(line)
                words += re.findall(r"[A-Za-z0-9](?:[\w.'/-]{0,30}\w)?", line)
        if len(words) >= SOURCE_WORDS:
            break
    return words


class Corpus:
    """Each lesson recombines phrases from two stretches of the source, so words keep their frequencies and topics."""

    def __init__(self, words: list[str]) -> None:
        self.words, self.text = words, " ".join(words)
        self.offsets = np.cumsum([0, *(len(word) + 1 for word in words)])

    def starts(self, numbers: range) -> NDArray[np.int64]:
        """The first word of each lesson's 21 phrases. A lesson depends only on its number."""
        draws = np.random.Generator(np.random.PCG64(0).advance(23 * numbers.start)).random((len(numbers), 23))
        topics = draws[:, [21, 21, 22] * 7] * (len(self.words) - TOPIC_WORDS - PHRASE_WORDS)
        return (topics + draws[:, :21] * TOPIC_WORDS).astype(np.int64)

    def phrases(self, numbers: range) -> Iterator[list[str]]:
        starts, text = self.starts(numbers), self.text
        for begins, ends in zip(self.offsets[starts], self.offsets[starts + PHRASE_WORDS] - 1, strict=True):
            yield [text[begin:end] for begin, end in zip(begins.tolist(), ends.tolist(), strict=True)]

    def lessons(self, numbers: range, layout: str = "{task} {title} {content}") -> Iterator[str]:
        template = layout.format(task="%s %s %s %s", title="%s #%d", content=" ".join(["%s %s %s %s."] * 4))
        for number, phrases in zip(numbers, self.phrases(numbers), strict=True):
            yield template % (*phrases[:5], number, *phrases[5:])

    def query(self, number: int, sentences: int) -> str:
        """Sentences of a lesson, starting with its task, with about half of their words dropped or replaced."""
        phrases, rng = next(self.phrases(range(number, number + 1))), random.Random(-number)
        parts = []
        for at in (0, 5, 9, 13)[:sentences]:
            words = " ".join(phrases[at : at + 4]).split()
            parts.append(" ".join(rng.sample(words, 9) + rng.sample(self.words, 3)).capitalize() + ".")
        return " ".join(parts)

    def write(self, path: Path, numbers: range) -> None:
        # The words have no character that JSON escapes.
        layout = '{{"kind": "strategy", "task": "{task}", "title": "{title}", "content": "{content}"}}\n'
        path.write_text("".join(self.lessons(numbers, layout)))


class Procedures(Corpus):
    """The same texts as pairs of a subquestion and its subroutine, in the fields that induction from traces fills."""

    def write(self, path: Path, numbers: range) -> None:
        lines = []
        for lesson in self.lessons(numbers, "{task}\t{title}\t{content}"):
            subquestion, condition, subroutine = lesson.split("\t")
            lines.append(
                f'{{"kind": "procedure", "task": "{subquestion}?", "title": "{subquestion[: TITLE_BYTES - 1]}?", '
                f'"applies_when": "{condition}", "content": "{subroutine}"}}\n'
            )
        path.write_text("".join(lines))


def chunks(first: int, end: int) -> Iterator[range]:
    return (range(at, min(at + CHUNK_LESSONS, end)) for at in range(first, end, CHUNK_LESSONS))


def chunks_that_fit(first: int, disk: Path, deadline: float) -> Iterator[range]:
    """Chunks until the time or the disk runs out. Reports which did."""
    for chunk in chunks(first, 2**32):
        free, seconds = shutil.disk_usage(disk).free, deadline - time.monotonic()
        if seconds < 0 or free < max(RESERVED_BYTES, REBUILD_BYTES_PER_LESSON * chunk.stop):
            report("time limit" if seconds < 0 else "disk limit", chunk.start, {"free_gb": free / 1e9})
            return
        yield chunk


def timed(action: Callable[[], Any]) -> tuple[Any, float]:
    start = time.perf_counter()
    return action(), time.perf_counter() - start


def disk_bytes(directory: Path) -> int:
    return sum(path.stat().st_blocks * 512 for path in directory.rglob("*"))


def measure_search(
    corpus: Corpus, size: int, count: int, search: Callable[[str], list[int]], cpu: Callable[[], float]
) -> Figures:
    """Latency, mean CPU time, and how often the lesson behind a query is first and among the first ten.

    Each query is then repeated. That is the time with a warm cache.
    """
    figures: Figures = {}
    for name, sentences in (("short", 1), ("long", 4)):
        numbers = random.Random(size + sentences).sample(range(size), count + count // 2)
        # The first third warms the caches.
        for number in numbers[: count // 2]:
            search(corpus.query(number, sentences))
        queries = {number: corpus.query(number, sentences) for number in numbers[count // 2 :]}
        cpu_start = cpu()
        runs = [(number, *timed(partial(search, query))) for number, query in queries.items()]
        figures[f"{name}_cpu_ms"] = 1e3 * (cpu() - cpu_start) / count
        p50, p99 = np.percentile([1e3 * seconds for _, _, seconds in runs], [50, 99])
        figures |= {f"{name}_p50_ms": p50, f"{name}_p99_ms": p99}
        again = [1e3 * timed(partial(search, corpus.query(n, sentences)))[1] for n, _, _ in runs]
        figures |= {f"{name}_warm_p{share}_ms": np.percentile(again, share) for share in (50, 99)}
        figures |= {f"{name}_top{k}": sum(n in hits[:k] for n, hits, _ in runs) / count for k in (1, 10)}
    return figures


class Daemon:
    def __init__(self, program: str, home: Path, procedures: bool = False) -> None:
        self.command, self.home = [program, "--data", str(home), "--json"], home
        # Procedures are recalled as `folklore_memory.reasoning_memory` recalls them.
        self.recall_options: Figures = {"kinds": ["procedure"], "min_score": 0} if procedures else {}
        self.numbered_field = "applies_when" if procedures else "title"
        self.size = 0
        self.unanswered_searches = 0
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen([*self.command, "up"], stdout=subprocess.PIPE)
        if not (self.process.stdout and self.process.stdout.readline() and (self.home / "daemon.json").exists()):
            raise RuntimeError("the daemon did not start")
        self.notice = json.loads((self.home / "daemon.json").read_text())

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()

    def run(self, *arguments: str) -> Any:
        return json.loads(subprocess.check_output([*self.command, *arguments]))

    def call(self, path: str, body: Figures | None = None) -> bytes:
        connection = HTTPConnection(self.notice["http"])
        headers = {"Authorization": f"Bearer {self.notice['token']}", "Content-Type": "application/json"}
        connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, headers)
        response = connection.getresponse()
        if response.status != 200:
            raise RuntimeError(f"{path}: {response.read()!r}")
        return response.read()

    def search(self, query: str) -> list[int]:
        answer = json.loads(self.call("/v1/recall", {"task": query, "k": 10} | self.recall_options))
        if answer.get("unanswered"):
            self.unanswered_searches += 1
        return [int(hit["lesson"][self.numbered_field].rpartition("#")[2]) for hit in answer["hits"]]

    def await_reranker(self) -> str:
        """Waits while the model is being fetched or loaded, and returns its state."""
        while True:
            checks = json.loads(self.call("/v1/doctor", {"verify": False}))["checks"]
            state = next((str(check["detail"]) for check in checks if check["name"] == "re-ranking"), "none")
            if not state.startswith("downloading"):
                return state
            time.sleep(1)

    def proc(self, name: str) -> str:
        return Path(f"/proc/{self.process.pid}/{name}").read_text()

    def cpu(self) -> float:
        return sum(map(int, self.proc("stat").rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    def heap_mib(self) -> float:
        return int(self.proc("status").partition("RssAnon:")[2].split()[0]) / 1024

    def scratch_bytes(self) -> int:
        """The unlinked files that hold mapped tables."""
        spans = re.findall(r"^(\w+)-(\w+) rw-p .*\(deleted\)$", self.proc("maps"), re.MULTILINE)
        return sum(int(end, 16) - int(start, 16) for start, end in spans)

    def import_file(self, path: Path) -> float:
        """Returns the peak heap."""
        peak = 0.0
        with subprocess.Popen([*self.command, "import", str(path)], stdout=subprocess.DEVNULL) as client:
            while client.poll() is None:
                peak = max(peak, self.heap_mib())
                time.sleep(0.02)
        if client.returncode:
            raise RuntimeError("the import failed")
        return peak

    def load(self, corpus: Corpus, parts: Iterable[range]) -> Figures:
        """Imports lessons and waits for the background work that follows. Generating them is not timed."""
        path, first, cpu_start, seconds, peak = self.home.with_name("lessons.jsonl"), self.size, self.cpu(), 0.0, 0.0
        for numbers in parts:
            corpus.write(path, numbers)
            heap, elapsed = timed(partial(self.import_file, path))
            self.size, seconds, peak = numbers.stop, seconds + elapsed, max(peak, heap)
            path.unlink()
        lessons, cpu_end = self.size - first, self.cpu()
        if not lessons:
            return {}
        busy = end = time.perf_counter()
        while time.perf_counter() < busy + IDLE_SECONDS:
            before, peak = self.cpu(), max(peak, self.heap_mib())
            time.sleep(0.5)
            busy = time.perf_counter() if self.cpu() > before + 0.05 else busy
        return {
            "import_s": seconds,
            "import_per_s": lessons / seconds,
            "import_cpu_us": 1e6 * (cpu_end - cpu_start) / lessons,
            "background_s": busy - end,
            "background_cpu_us": 1e6 * (self.cpu() - cpu_end) / lessons,
            "load_cpu_s": self.cpu() - cpu_start,
            "peak_heap_mib": peak,
        }

    def measure(self, corpus: Corpus, queries: int) -> Figures:
        size = self.size
        stored = sum(bank["lessons"] for bank in json.loads(self.call("/v1/status"))["banks"])
        if stored != size:
            raise RuntimeError(f"{stored} of {size} lessons were stored")
        figures = measure_search(corpus, size, queries, self.search, self.cpu)
        for name, call in {
            "status": partial(self.call, "/v1/status"),
            "metrics": partial(self.call, "/metrics"),
            "list": partial(self.call, "/v1/list", {"limit": 50}),
        }.items():
            figures[f"{name}_ms"] = 1e3 * np.median([timed(call)[1] for _ in range(21)])
        figures |= {"heap_mib": self.heap_mib(), "disk_bytes": (disk_bytes(self.home) + self.scratch_bytes()) / size}
        figures["stop_s"] = timed(self.stop)[1]
        figures["start_s"] = timed(self.start)[1] + timed(partial(self.search, corpus.query(0, 1)))[1]
        return figures


class Embedder:
    """The built-in embedder, as store/weights/README.md specifies it, for ASCII text."""

    def __init__(self) -> None:
        data = WEIGHTS.read_bytes()
        count, dim = np.frombuffer(data, "<u4", 2).tolist()
        rows = np.frombuffer(data, "i1", count * dim, 8 + 4 * count).reshape(count, dim)
        self.table = rows * np.frombuffer(data, "<f4", count, 8)[:, None]
        self.ids = {token: at for at, token in enumerate(data[8 + (4 + dim) * count :].decode().split("\n"))}

    def total(self, text: str) -> Vectors:
        """The sum of the vectors of a text's word pieces."""
        pieces = []
        for word in re.findall(r"[a-z0-9]+|\S", text.lower()):
            mark = ""
            while word:
                end = next((end for end in range(len(word), 0, -1) if mark + word[:end] in self.ids), len(word))
                pieces.append(self.ids.get(mark + word[:end], 0))
                word, mark = word[end:], "##"
        vector: Vectors = self.table.take(pieces, axis=0).sum(axis=0)
        return vector

    def embed(self, text: str) -> Vectors:
        vector = self.total(text)
        return vector / np.float32(np.linalg.norm(vector))


class Lance:
    """LanceDB in this process, with a full-text index on each lesson and a vector index on its task."""

    def __init__(self, directory: Path, corpus: Corpus) -> None:
        # Every query that selects columns would log a warning.
        os.environ.setdefault("LANCEDB_LOG", "error")
        import lancedb

        self.directory, self.database, self.embedder = directory, lancedb.connect(directory), Embedder()
        self.table: Any = None
        self.corpus, self.add_seconds = corpus, 0.0
        self.add_cpu_seconds = 0.0
        ids = {word: at for at, word in enumerate(set(corpus.words))}
        self.word_ids = np.array([ids[word] for word in corpus.words])
        self.word_vectors = np.stack([self.embedder.total(word) for word in ids])

    def task_vectors(self, numbers: range) -> Vectors:
        words = self.word_ids[self.corpus.starts(numbers)[:, :4, None] + np.arange(PHRASE_WORDS)]
        parts = np.array_split(words, len(numbers) // 64 + 1)
        vectors: Vectors = np.concatenate([self.word_vectors[part].sum(axis=(1, 2)) for part in parts])
        vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
        return vectors

    def load(self, first: int, size: int) -> Figures:
        """Appends lessons and rebuilds both indexes. Generating and embedding them is not timed."""
        import pyarrow as pa
        from lancedb.index import FTS, IvfPq

        for numbers in chunks(first, size):
            vectors = self.task_vectors(numbers)
            column = pa.FixedSizeListArray.from_arrays(vectors.ravel(), vectors.shape[1])
            batch = pa.table({"id": numbers, "text": list(self.corpus.lessons(numbers)), "vector": column})
            if self.table is None:
                self.table = self.database.create_table("lessons", schema=batch.schema)
            cpu = time.process_time()
            self.add_seconds += timed(partial(self.table.add, batch))[1]
            self.add_cpu_seconds += time.process_time() - cpu
        cpu = time.process_time()
        seconds = timed(partial(self.table.create_index, "vector", config=IvfPq(distance_type="cosine")))[1]
        seconds += timed(partial(self.table.create_index, "text", config=FTS(), replace=True))[1]
        return {
            "load_s": self.add_seconds + seconds,
            "load_cpu_s": self.add_cpu_seconds + time.process_time() - cpu,
            "disk_bytes": disk_bytes(self.directory) / size,
        }

    def searches(self) -> Iterator[tuple[str, Callable[[str], list[int]]]]:
        def ids(request: Any) -> list[int]:
            return list(request.select(["id", "text"]).limit(10).to_arrow()["id"].to_pylist())

        def hybrid(query: str) -> Any:
            return self.table.search(query_type="hybrid").vector(self.embedder.embed(query)).text(query)

        yield "full-text", lambda query: ids(self.table.search(query, query_type="fts"))
        yield "hybrid", lambda query: ids(hybrid(query))
        yield "hybrid, refined", lambda query: ids(hybrid(query).nprobes(50).refine_factor(10))

    def compare(self, first: int, size: int, queries: int, only_refined: bool) -> None:
        report("lancedb", size, self.load(first, size))
        for name, search in self.searches():
            if name.endswith("refined") or not only_refined:
                report(f"lancedb {name}", size, measure_search(self.corpus, size, queries, search, time.process_time))


def report(system: str, size: int, figures: Figures) -> None:
    rounded = {name: float(f"{value:.4g}") for name, value in (figures | {"load_average": os.getloadavg()[0]}).items()}
    print(json.dumps({"system": system, "lessons": size} | rounded), flush=True)


def measure_member(holder: Daemon, corpus: Corpus, queries: int) -> Figures:
    """Searches at a new query-only member. A search that the holder misses still returns, so those are counted."""
    member = Daemon(holder.command[0], holder.home.with_name("member"), isinstance(corpus, Procedures))
    try:
        print(json.dumps({"system": "folklore member", "re-ranking": member.await_reranker()}), flush=True)
        member.run("bank", "join", holder.run("bank", "invite")["ticket"], "--query-only")
        member.run("sync", "--wait")
        figures = measure_search(corpus, holder.size, queries, member.search, lambda: member.cpu() + holder.cpu())
        return figures | {"unanswered": member.unanswered_searches, "heap_mib": member.heap_mib()}
    finally:
        member.stop()
        shutil.rmtree(member.home)


def grow(daemon: Daemon, corpus: Corpus, parts: Iterable[range], queries: int) -> None:
    if figures := daemon.load(corpus, parts):
        report("folklore", daemon.size, figures)
        report("folklore", daemon.size, daemon.measure(corpus, queries))
        report("folklore member", daemon.size, measure_member(daemon, corpus, queries))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="a release build of folklore")
    parser.add_argument("work", type=Path, help="a new directory; the home stays there")
    # A bank of up to 20,000 lessons is embedded for the re-ranker, which takes far longer than loading it.
    parser.add_argument("--sizes", type=int, nargs="+", default=[50_000, 200_000, 2_000_000])
    parser.add_argument("--lancedb-up-to", type=int, default=2_000_000, help="0 to run without LanceDB")
    parser.add_argument("--only-refined", action="store_true", help="skip LanceDB's other two kinds of search")
    parser.add_argument("--queries", type=int, default=300)
    parser.add_argument("--minutes", type=float, help="then grow until the run is this old or the disk is nearly full")
    parser.add_argument("--procedures", action="store_true", help="load and recall subquestions with subroutines")
    sources = [Path.home() / ".cargo/registry/src", Path(sysconfig.get_path("stdlib"))]
    parser.add_argument("--text", type=Path, nargs="+", default=sources, help="directories to take prose from")
    args = parser.parse_args()
    work, sizes = args.work.resolve(), sorted(set(args.sizes))
    work.mkdir(parents=True)
    start = time.monotonic()
    corpus = (Procedures if args.procedures else Corpus)(read_prose(args.text))
    if len(corpus.words) < 100 * TOPIC_WORDS:
        parser.error("too little prose: name more directories with --text")
    length = np.mean([len(lesson) for lesson in corpus.lessons(range(1000))])
    report("corpus", 0, {"words": len(corpus.words), "distinct": len(set(corpus.words)), "characters": length})
    lance = Lance(work / "lancedb", corpus) if args.lancedb_up_to else None
    daemon = Daemon(args.program, work / "home", args.procedures)
    try:
        print(json.dumps({"system": "folklore", "re-ranking": daemon.await_reranker()}), flush=True)
        for first, size in zip([0, *sizes], sizes, strict=False):
            grow(daemon, corpus, chunks(first, size), args.queries)
            if lance and size <= args.lancedb_up_to:
                lance.compare(first, size, args.queries, args.only_refined)
            if size >= min(args.lancedb_up_to, sizes[-1]):
                lance = None
                shutil.rmtree(work / "lancedb", ignore_errors=True)
        if args.minutes:
            grow(daemon, corpus, chunks_that_fit(daemon.size, work, start + 60 * args.minutes), args.queries)
    finally:
        daemon.stop()


if __name__ == "__main__":
    main()

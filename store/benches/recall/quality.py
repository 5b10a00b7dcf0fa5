"""Measures recall through a daemon with default settings. See store/benches/recall/README.md."""

import argparse
import json
import subprocess
import tempfile
import time
import urllib.request
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from retrieval_sets import RetrievalSet, build, distractors, merged, read_json, small_banks

RETRIES = 5


class Node:
    def __init__(self, home: Path) -> None:
        self.api = read_json(home / "daemon.json")
        self.client = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def call(self, route: str, **body: Any) -> Any:
        url, headers = f"http://{self.api['http']}/v1/{route}", {"Authorization": f"Bearer {self.api['token']}"}
        data = json.dumps(body).encode() if body else None
        return json.load(self.client.open(urllib.request.Request(url, data, headers)))

    def best(self, query: str, **options: Any) -> str | None:
        # The sets measure ranking, so a text that reads as dangerous counts too.
        options["include_withheld"] = True
        result = self.call("recall", task=query, **options)
        # On a busy machine, the re-ranker may miss its deadline.
        for _ in range(RETRIES):
            if "not re-ranked" in (result.get("note") or ""):
                result = self.call("recall", task=query, **options)
        if result.get("note"):
            raise SystemExit(f"the configured embedder did not answer: {result['note']}")
        return str(result["hits"][0]["lesson"]["id"]) if result["hits"] else None

    def teach(self, task: str, text: str) -> str:
        title = task.encode()[:180].decode(errors="ignore")
        result = self.call("teach", kind="strategy", title=title, task=task, content=text)
        return str(result["merged_into"] or result["id"])

    def wait_for_reranker(self) -> None:
        while True:
            checks = self.call("doctor", verify=False)["checks"]
            state = next((check["detail"] for check in checks if check["name"] == "re-ranking"), "")
            if state.startswith("cannot") or "_OFFLINE is set" in state:
                raise SystemExit(f"{state}\nFOLKLORE_RECALL_RERANK=false measures without re-ranking")
            if not state.startswith("downloading"):
                break
            time.sleep(0.2)
        while (reranking := self.call("status").get("reranking")) and reranking["waiting"]:
            time.sleep(0.5)

    def wait_for_vectors(self) -> None:
        while (embedding := self.call("status").get("embedding")) and embedding["waiting"] != 0:
            if embedding["error"]:
                raise SystemExit(embedding["error"])
            time.sleep(1)


@contextmanager
def started(binary: str, model: str | None, padding: list[str]) -> Iterator[Node]:
    with tempfile.TemporaryDirectory() as folder:
        home, units = Path(folder, "home"), Path(folder, "units.jsonl")

        def run(*arguments: str) -> None:
            subprocess.run([binary, "--data", home, *arguments], check=True, stdout=subprocess.DEVNULL)

        run("init")
        run("up", "--detach", "--no-listen", *(["--embedder", "local", "--embedder-model", model] if model else []))
        try:
            if padding:
                write_lines(units, [{"domains": [], "insight": {"summary": t[:150], "detail": t}} for t in padding])
                run("import", "--format", "cq", str(units))
            yield Node(home)
        finally:
            run("down")


def write_lines(path: Path, rows: list[dict[str, Any]]) -> None:
    path.write_text("".join(json.dumps(row) + "\n" for row in rows))


def bm25_hits(binary: str, lessons: list[tuple[str, str]], queries: list[tuple[str, list[int]]]) -> int:
    rows: list[dict[str, Any]] = [{"doc": str(n), "task": task, "text": text} for n, (task, text) in enumerate(lessons)]
    rows += [{"query": text, "relevant": list(map(str, right))} for text, right in queries]
    with tempfile.NamedTemporaryFile() as file:
        write_lines(Path(file.name), rows)
        report = json.loads(subprocess.check_output([binary, "eval", "--json", "--resamples=0", "--file", file.name]))
    return int(0.5 + len(queries) * report["sets"][0]["systems"][0]["recall_1"]["value"])


def measure(args: argparse.Namespace, data: RetrievalSet, padding: list[str]) -> Iterator[tuple[str, Counter[str]]]:
    with started(args.binary, args.model, padding) as node:
        ids = [node.teach(*lesson) for lesson in data.lessons]
        node.wait_for_vectors()
        node.wait_for_reranker()
        for kind, every_query in data.queries.items():
            queries = every_query[: round(len(every_query) * args.share)]
            counts = Counter(queries=len(queries))
            for text, relevant in queries:
                right, start = {ids[n] for n in relevant}, time.monotonic()
                best = node.best(text, min_score=args.min_score)
                counts["microseconds"] += round(1e6 * (time.monotonic() - start))
                counts["answered"] += best is not None
                if right:
                    counts["right"] += best in right
                    counts["suppressed"] += best not in right and node.best(text, min_score=0) in right
            if "right" in counts and not padding:
                counts["bm25"] = bm25_hits(args.binary, data.lessons, queries)
                if args.baseline and data.language == "en":
                    counts.update(compared=len(queries), baseline=args.baseline.hits(data.lessons, queries))
            if queries:
                yield kind, counts


def describe(name: str, kind: str, counts: Counter[str]) -> str:
    total, right, suppressed = counts["queries"], counts["right"], counts["suppressed"]
    line = f"{name:16}{kind:17}{total:5} queries {counts['microseconds'] / total / 1000:5.0f} ms  "
    if "right" not in counts:
        return f"{line}answered {counts['answered'] / total:.1%}"
    line += f"hit@1 {right / total:.3f}  suppressed {suppressed / max(1, right + suppressed):.1%}"
    line += f"  BM25 {counts['bm25'] / total:.3f}" if "bm25" in counts else ""
    return line + (f"  MiniLM + BM25 {counts['baseline'] / total:.3f}" if counts["compared"] == total else "")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", help="the folklore program")
    parser.add_argument("data", type=Path, help="the folder with the public data")
    parser.add_argument("--split", choices=["tuning", "held-out"], default="held-out")
    parser.add_argument("--model", help="a model for '--embedder local'")
    parser.add_argument("--baseline", action="store_true", help="also run MiniLM + BM25 on the English sets")
    parser.add_argument("--min-score", type=float, help="recall with this minimum score")
    parser.add_argument("--sets", nargs="+", help="use only these sets")
    parser.add_argument("--languages", nargs="+", help="replace the split's languages, for example by fa and it")
    parser.add_argument("--kinds", nargs="+", help="use only these kinds of queries")
    parser.add_argument("--share", type=float, default=1, help="use only this share of the queries")
    parser.add_argument("--bank-size", type=int, help="cut each set into banks of at most this many lessons")
    parser.add_argument("--pad-from", type=Path, nargs="+", help="source folders whose comments pad one merged bank")
    parser.add_argument("--padding", type=int, default=200_000, help="the number of such lessons")
    args = parser.parse_args()
    if args.baseline:
        from baseline import Baseline  # Only this option needs third-party packages.

        args.baseline = Baseline(args.data / "minilm")
    padding = distractors(args.pad_from, args.padding) if args.pad_from else []
    totals: dict[tuple[str, str], Counter[str]] = defaultdict(Counter)
    sets = [merged(args.data, args.split)] if padding else list(build(args.data, args.split, args.languages))
    if args.bank_size:
        sets = [bank for data in sets for bank in small_banks(data, args.bank_size)]
    for data in sets:
        if args.sets and data.name not in args.sets:
            continue
        data.queries = {kind: data.queries.get(kind, []) for kind in args.kinds or data.queries}
        group = "English" if data.language == "en" else "cross-language" if "-" in data.language else "same language"
        for kind, counts in measure(args, data, padding):
            print(describe(data.name, kind, counts), flush=True)
            for name in group, "all":
                totals[name, kind].update(counts)
                if kind != "near-miss":
                    totals[name, "pooled off-topic" if "off-topic" in kind else "pooled"].update(counts)
    print("", *(describe(*key, totals[key]) for key in sorted(totals)), sep="\n")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The daemon's CPU time for a query after a restart, and its encoder's speed beside ONNX Runtime's. Linux only.

The encoder's time is all that the daemon spends on importing and embedding lessons of one text each. The daemon
computes the last layer only for the token that it reads, while ONNX Runtime computes all.

Needs `pip install numpy onnx onnxruntime==1.32.0 safetensors tokenizers==0.23.3`. The model's folder is
`~/.cache/huggingface/hub/models--ibm-granite--granite-embedding-30m-english/snapshots/9b5b096*`.
"""

import argparse
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from events import cpu_seconds, daemon, import_lines, quantile
from local_api import await_reranker, call
from onnx_encoder import Encoder
from support_bank import make_home, tasks

# The two encoders take turns, because the speed of a shared machine drifts.
ROUNDS = 3
# The questions in a text of about a query's length, and in one of a lesson's.
QUESTIONS_PER_TEXT = (2, 7)


def query_ms(home: Path, pid: int, task: str) -> float:
    before = cpu_seconds(pid)
    if note := call(home, "recall", {"task": task}).get("note"):
        raise SystemExit(note)
    return 1000 * (cpu_seconds(pid) - before)


def measure_restart(program: Path, home: Path, queries: list[str]) -> None:
    new = []
    repeated = []
    with daemon(program, home) as pid:
        await_reranker(home)
        start_seconds = cpu_seconds(pid)
        for query in queries:
            new.append(query_ms(home, pid, query))
            repeated.append(query_ms(home, pid, query))
        progress = call(home, "status")["reranking"]
    print(f"{progress['embedded']} lessons; the start took {start_seconds:.1f} s of CPU")
    print(f"{progress['queries']} of {2 * len(queries)} queries needed the model\n")
    print("| query | the first | p50 | p95 |\n| --- | --- | --- | --- |")
    for name, times in ("new", new), ("repeated", repeated):
        print(f"| {name} | {times[0]:.1f} ms | {quantile(times, 0.5):.1f} ms | {quantile(times, 0.95):.1f} ms |")


def daemon_seconds(program: Path, home: Path, pid: int, texts: list[str]) -> float:
    embedded = call(home, "status")["reranking"]["embedded"]
    before = cpu_seconds(pid)
    # The model does not read a title with which the content begins.
    import_lines(program, home, ({"kind": "strategy", "title": text[:20], "content": text} for text in texts))
    await_reranker(home)
    seconds = cpu_seconds(pid) - before
    if call(home, "status")["reranking"]["embedded"] != embedded + len(texts):
        raise SystemExit("the daemon did not embed every text")
    return seconds


def onnx_seconds(encoder: Encoder, texts: list[str]) -> float:
    encoder.embed(texts[0])
    before = time.process_time()
    for text in texts:
        encoder.embed(text)
    return time.process_time() - before


def measure_encoders(program: Path, home: Path, encoder: Encoder, questions: list[str], count: int) -> None:
    subprocess.run([program, "--data", home, "init"], check=True, capture_output=True)
    print("\n| tokens in a text | Folklore, tokens per CPU-second | ONNX Runtime | ratio |\n| --- | --- | --- | --- |")
    with daemon(program, home) as pid:
        await_reranker(home)
        for size in QUESTIONS_PER_TEXT:
            texts = [" ".join(questions[at : at + size]) for at in range(ROUNDS * count)]
            rounds = []
            for part in (texts[first::ROUNDS] for first in range(ROUNDS)):
                tokens = sum(len(encoder.tokens(text)) for text in part)
                ours = tokens / daemon_seconds(program, home, pid, part)
                rounds.append((tokens / count, ours, tokens / onnx_seconds(encoder, part)))
            length, ours, theirs = map(statistics.median, zip(*rounds, strict=True))
            print(f"| {length:.0f} | {ours:.0f} | {theirs:.0f} | {ours / theirs:.2f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("data", type=Path, help="the folder with Banking77's train.csv and test.csv")
    parser.add_argument("home", type=Path, help="made unless it exists")
    parser.add_argument("model", type=Path, help="the re-ranking model's folder in the Hugging Face cache")
    parser.add_argument("--lessons", type=int, default=2_000, help="in a new home [default: 2000]")
    parser.add_argument("--queries", type=int, default=100, help="[default: 100]")
    parser.add_argument("--texts", type=int, default=50, help="of each length, in each round [default: 50]")
    options = parser.parse_args()
    questions = tasks(options.data)
    make_home(options.program, options.home, options.data, options.lessons)
    measure_restart(options.program, options.home, questions[: options.queries])
    with tempfile.TemporaryDirectory() as scratch:
        measure_encoders(options.program, Path(scratch, "home"), Encoder(options.model), questions, options.texts)


if __name__ == "__main__":
    main()

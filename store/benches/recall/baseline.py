"""The baseline MiniLM + BM25: 0.7 x the cosine of all-MiniLM-L6-v2 + 0.3 x stemmed BM25 divided by the query's best.

It never abstains. Needs numpy, onnxruntime, tokenizers 1, huggingface_hub and PyStemmer.
"""

import math
import re
from collections import Counter
from pathlib import Path

import numpy as np
import onnxruntime
import Stemmer
from huggingface_hub import hf_hub_download
from numpy.typing import NDArray
from retrieval_sets import digest
from tokenizers import Tokenizer

MODEL = "Xenova/all-MiniLM-L6-v2"
MAX_TOKENS = 256
COSINE_SHARE = 0.7
K1, B = 1.2, 0.75


class Baseline:
    def __init__(self, cache: Path) -> None:
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = 1
        self.model = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model.onnx"), options)
        tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
        tokenizer.padding = tokenizer.truncation = None
        self.tokenizer, self.stemmer, self.cache = tokenizer.compile(), Stemmer.Stemmer("english"), cache
        cache.mkdir(exist_ok=True)

    def embed_one(self, text: str) -> NDArray[np.float32]:
        *pieces, end = self.tokenizer.encode(text).ids
        ids = np.array([[*pieces[: MAX_TOKENS - 1], end]])
        inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
        mean = self.model.run(None, inputs)[0][0].mean(axis=0)
        return np.asarray(mean / np.linalg.norm(mean))

    def embed(self, texts: list[str]) -> NDArray[np.float32]:
        path = self.cache / f"{digest(texts)}.npy"
        if not path.exists():
            np.save(path, [self.embed_one(text) for text in texts])
        return np.asarray(np.load(path))

    def terms(self, text: str) -> Counter[str]:
        return Counter(self.stemmer.stemWords(re.findall(r"[^\W_]+", text.lower())))

    def hits(self, lessons: list[tuple[str, str]], queries: list[tuple[str, list[int]]]) -> int:
        """The number of queries whose first hit is relevant."""
        texts = [text if " ".join(text.split()).startswith(task) else f"{task}\n{text}" for task, text in lessons]
        bags = [self.terms(text) for text in texts]
        lengths = np.array([bag.total() for bag in bags])
        saturation = K1 * (1 - B + B * lengths / lengths.mean())
        cosines = self.embed([text for text, _ in queries]) @ self.embed(texts).T
        right = 0
        for (query, relevant), cosine in zip(queries, cosines, strict=True):
            bm25 = np.zeros(len(bags))
            for term in self.terms(query):
                counts = np.array([bag[term] for bag in bags])
                bm25 += math.log((len(bags) + 1) / (np.count_nonzero(counts) + 0.5)) * counts / (counts + saturation)
            right += int(np.argmax(COSINE_SHARE * cosine + (1 - COSINE_SHARE) * bm25 / (bm25.max() or 1))) in relevant
        return right

"""The re-ranking model on ONNX Runtime, in fp32 on one thread, with the fused operators that it has for BERT."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime
import safetensors
from numpy.typing import NDArray
from onnx import TensorProto, helper, numpy_helper
from tokenizers import Tokenizer

FUSED = "com.microsoft"

Floats = NDArray[np.float32]


def read_weights(path: Path) -> dict[str, Floats]:
    """Widens the bfloat16 tensors."""
    weights = {}
    for name, tensor in safetensors.deserialize(path.read_bytes()):
        if tensor["dtype"] == "BF16":
            bits = np.frombuffer(tensor["data"], np.uint16).astype(np.uint32) << 16
            weights[name] = bits.view(np.float32).reshape(tensor["shape"])
    return weights


class Graph:
    """Builds RoBERTa's forward pass. Each method returns the name of its result."""

    def __init__(self, config: dict[str, Any], weights: dict[str, Floats]) -> None:
        self.config = config
        self.weights = weights
        self.nodes: list[Any] = []
        self.constants: list[Any] = []

    def node(self, operator: str, *inputs: str | Floats, **attributes: Any) -> str:
        names = [value if isinstance(value, str) else self.constant(value) for value in inputs]
        output = f"value{len(self.nodes)}"
        self.nodes.append(helper.make_node(operator, names, [output], **attributes))
        return output

    def constant(self, value: Floats) -> str:
        name = f"constant{len(self.constants)}"
        self.constants.append(numpy_helper.from_array(value, name))
        return name

    def parameters(self, name: str) -> tuple[Floats, Floats]:
        return self.weights[f"{name}.weight"].T, self.weights[f"{name}.bias"]

    def add_and_normalise(self, name: str, value: str, residual: str, bias: Floats) -> str:
        inputs: list[str | Floats] = [value, residual, *self.parameters(f"{name}.LayerNorm"), bias]
        return self.node("SkipLayerNormalization", *inputs, epsilon=self.config["layer_norm_eps"], domain=FUSED)

    def output(self, name: str, value: str, residual: str) -> str:
        weight, bias = self.parameters(f"{name}.dense")
        return self.add_and_normalise(name, self.node("MatMul", value, weight), residual, bias)

    def layer(self, name: str, hidden: str) -> str:
        parts = [self.parameters(f"{name}.attention.self.{part}") for part in ("query", "key", "value")]
        weight, bias = (np.concatenate(arrays, axis=-1) for arrays in zip(*parts, strict=True))
        heads = self.config["num_attention_heads"]
        attended = self.node("Attention", hidden, weight, bias, num_heads=heads, domain=FUSED)
        hidden = self.output(f"{name}.attention.output", attended, hidden)
        weight, bias = self.parameters(f"{name}.intermediate.dense")
        activated = self.node("BiasGelu", self.node("MatMul", hidden, weight), bias, domain=FUSED)
        return self.output(f"{name}.output", activated, hidden)

    def forward(self) -> str:
        words = self.node("Gather", self.weights["embeddings.word_embeddings.weight"], "tokens")
        positions = self.node("Gather", self.weights["embeddings.position_embeddings.weight"], "positions")
        token_type = self.weights["embeddings.token_type_embeddings.weight"][0]
        hidden = self.add_and_normalise("embeddings", words, positions, token_type)
        for number in range(self.config["num_hidden_layers"]):
            hidden = self.layer(f"encoder.layer.{number}", hidden)
        return hidden


def serialised(graph: Graph) -> bytes:
    output = helper.make_tensor_value_info(graph.forward(), TensorProto.FLOAT, None)
    inputs = [helper.make_tensor_value_info(name, TensorProto.INT64, [1, "length"]) for name in ("tokens", "positions")]
    body = helper.make_graph(graph.nodes, "encoder", inputs, [output], graph.constants)
    versions = [helper.make_opsetid("", 17), helper.make_opsetid(FUSED, 1)]
    return bytes(helper.make_model(body, opset_imports=versions, ir_version=8).SerializeToString())


class Encoder:
    def __init__(self, folder: Path) -> None:
        config = json.loads((folder / "config.json").read_text())
        onnxruntime.disable_telemetry_events()
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = 1
        model = serialised(Graph(config, read_weights(folder / "model.safetensors")))
        self.session = onnxruntime.InferenceSession(model, options, providers=["CPUExecutionProvider"])
        self.tokenizer = Tokenizer.from_file(str(folder / "tokenizer.json"))
        self.first_position = config["pad_token_id"] + 1

    def tokens(self, text: str) -> list[int]:
        return list(self.tokenizer.encode(text).ids)

    def embed(self, text: str) -> Floats:
        tokens = self.tokens(text)
        positions = np.arange(len(tokens)) + self.first_position
        (hidden,) = self.session.run(None, {"tokens": np.array([tokens]), "positions": positions[None]})
        vector: Floats = hidden[0, 0] / np.linalg.norm(hidden[0, 0])
        return vector

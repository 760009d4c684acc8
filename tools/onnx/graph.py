"""Builds an int8 ONNX model from a published embedding model, without PyTorch.

The graph uses ONNX Runtime's fused operators, as its transformer optimizer would, and is quantized
by ONNX Runtime's own dynamic quantization.
"""

import json
import struct
from pathlib import Path
from typing import Any

import numpy as np
import onnx
from numpy.typing import NDArray
from onnx import helper, numpy_helper
from onnxruntime.quantization import QuantType, quantize_dynamic

FUSED = "com.microsoft"
MAX_TOKENS = 512


def read_weights(path: Path) -> dict[str, NDArray[np.float32]]:
    """Reads a safetensors file of bfloat16, a type that NumPy lacks."""
    data = path.read_bytes()
    start = 8 + struct.unpack_from("<Q", data)[0]
    weights = {}
    for name, entry in json.loads(data[8:start]).items():
        if entry.get("dtype") == "BF16":
            first, last = entry["data_offsets"]
            bits = np.frombuffer(data, "<u2", (last - first) // 2, start + first).astype("<u4") << 16
            weights[name] = bits.view("<f4").reshape(entry["shape"])
    return weights


class Graph:
    """A graph from input_ids to the hidden states. Its methods return the names of their outputs."""

    def __init__(self, folder: Path) -> None:
        self.config = json.loads((folder / "config.json").read_text())
        self.weights = read_weights(folder / "model.safetensors")
        self.nodes: list[onnx.NodeProto] = []
        self.constants: list[onnx.TensorProto] = []
        self.length = self.op("Shape", "input_ids", start=1)

    def op(self, kind: str, *inputs: str | NDArray, outputs: int = 1, **attributes: Any) -> Any:
        names = [f"{kind}_{len(self.nodes)}_{i}" for i in range(outputs)]
        self.nodes.append(helper.make_node(kind, [self.name(value) for value in inputs], names, name=names[0], **attributes))
        return names if outputs > 1 else names[0]

    def name(self, value: str | NDArray) -> str:
        if isinstance(value, str):
            return value
        self.constants.append(numpy_helper.from_array(np.ascontiguousarray(value), f"constant_{len(self.constants)}"))
        return self.constants[-1].name

    def cut(self, table: NDArray, axis: int) -> str:
        """Slices a table to the sequence length."""
        return self.op("Slice", table, np.array([0]), self.length, np.array([axis]))

    def linear(self, x: str, *modules: str) -> str:
        y = self.op("MatMul", x, np.concatenate([self.weights[m + ".weight"] for m in modules]).T)
        if modules[0] + ".bias" not in self.weights:
            return y
        return self.op("Add", y, np.concatenate([self.weights[m + ".bias"] for m in modules]))

    def norm(self, x: str, module: str) -> str:
        scale = self.weights[module + ".weight"]
        epsilon = self.config.get("norm_eps") or self.config["layer_norm_eps"]
        return self.op("LayerNormalization", x, scale, self.weights.get(module + ".bias", np.zeros_like(scale)), epsilon=epsilon)

    def attention(self, *inputs: str) -> str:
        return self.op("MultiHeadAttention", *inputs, num_heads=self.config["num_attention_heads"], domain=FUSED)

    def xlm_roberta(self) -> str:
        words, positions, types = (self.weights[f"embeddings.{part}_embeddings.weight"] for part in ("word", "position", "token_type"))
        x = self.op("Add", self.op("Gather", words, "input_ids"), self.cut(positions[2:] + types[0], 0))
        x = self.norm(x, "embeddings.LayerNorm")
        for at in (f"encoder.layer.{i}." for i in range(self.config["num_hidden_layers"])):
            qkv = self.linear(x, *(f"{at}attention.self.{part}" for part in ("query", "key", "value")))
            y = self.linear(self.attention(*self.op("Split", qkv, outputs=3, axis=2)), at + "attention.output.dense")
            x = self.norm(self.op("Add", x, y), at + "attention.output.LayerNorm")
            y = self.linear(self.op("Gelu", self.linear(x, at + "intermediate.dense"), domain=FUSED), at + "output.dense")
            x = self.norm(self.op("Add", x, y), at + "output.LayerNorm")
        return x

    def modernbert(self) -> str:
        c, places = self.config, np.arange(MAX_TOKENS)
        depth = c["hidden_size"] // c["num_attention_heads"]
        far = np.where(abs(places[:, None] - places) > c["local_attention"] // 2, -1e4, 0).astype("f4")
        window = self.cut(self.cut(far[None, None], 2), 3)
        x = self.norm(self.op("Gather", self.weights["embeddings.tok_embeddings.weight"], "input_ids"), "embeddings.norm")
        for i in range(c["num_hidden_layers"]):
            at, local = f"layers.{i}.", i % c["global_attn_every_n_layers"] > 0
            angles = places[:, None] * c["local_rope_theta" if local else "global_rope_theta"] ** -(np.arange(0, depth, 2) / depth)
            q, k, v = self.op("Split", self.linear(self.norm(x, at + "attn_norm") if i else x, at + "attn.Wqkv"), outputs=3, axis=2)
            q, k = (self.op("RotaryEmbedding", y, np.array([0]), np.cos(angles).astype("f4"), np.sin(angles).astype("f4"), domain=FUSED) for y in (q, k))
            y = self.attention(q, k, v, "", "", window) if local else self.attention(q, k, v)
            x = self.op("Add", x, self.linear(y, at + "attn.Wo"))
            y, gate = self.op("Split", self.linear(self.norm(x, at + "mlp_norm"), at + "mlp.Wi"), outputs=2, axis=2)
            silu = self.op("QuickGelu", y, alpha=1.0, domain=FUSED)
            x = self.op("Add", x, self.linear(self.op("Mul", silu, gate), at + "mlp.Wo"))
        return self.norm(x, "final_norm")


def write_int8(folder: Path, to: Path) -> None:
    graph = Graph(folder)
    output = graph.modernbert() if graph.config["model_type"] == "modernbert" else graph.xlm_roberta()
    inputs = [helper.make_tensor_value_info("input_ids", onnx.TensorProto.INT64, [1, "tokens"])]
    outputs = [helper.make_tensor_value_info(output, onnx.TensorProto.FLOAT, [1, "tokens", graph.config["hidden_size"]])]
    versions = [helper.make_opsetid("", 17), helper.make_opsetid(FUSED, 1)]
    model = helper.make_model(helper.make_graph(graph.nodes, folder.name, inputs, outputs, graph.constants), opset_imports=versions, ir_version=9)
    # Signed weights are the fastest. Without VNNI they need reduce_range, or sums saturate.
    quantize_dynamic(
        model, to, op_types_to_quantize=["MatMul"], per_channel=True, reduce_range=True, weight_type=QuantType.QInt8,
        extra_options={"DefaultTensorType": onnx.TensorProto.FLOAT},
    )

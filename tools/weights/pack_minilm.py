"""Builds the weight file of the second, English embedding model.

    python pack_minilm.py WEIGHTS.bin

It downloads all-MiniLM-L6-v2 from the model hub. Granary reads WEIGHTS.bin in place from
the binary, so everything is stored in its runtime layout: the token embeddings
row by row, the matrices in panels of 16 columns, both in 8 bits with a scale for each row
or column.
"""

import argparse
import struct
from pathlib import Path
from typing import BinaryIO

import numpy as np
from huggingface_hub import hf_hub_download
from numpy.typing import NDArray
from safetensors.numpy import load_file

MODEL = "sentence-transformers/all-MiniLM-L6-v2"
REVISION = "1110a243fdf4706b3f48f1d95db1a4f5529b4d41"
MAGIC = b"GRMINI01"
TOKENS = 256  # the maximum sequence length that the model was trained with
PANEL = 16  # columns that the matrix product reads together
HEAD = 32  # width of one attention head

Floats = NDArray[np.float32]


class Sections:
    """A file of arrays, each prefixed with its length in bytes."""

    def __init__(self, file: BinaryIO) -> None:
        self._file = file
        file.write(MAGIC)

    def add(self, data: bytes | NDArray) -> None:
        data = data if isinstance(data, bytes) else np.ascontiguousarray(data).tobytes()
        self._file.write(struct.pack("<I", len(data)) + data)


def quantised(rows: Floats) -> tuple[Floats, NDArray[np.int8]]:
    """Each row as a scale and integers from -127 to 127."""
    scales = np.abs(rows).max(axis=1) / 127
    return scales.astype("<f4"), np.rint(rows / scales[:, None]).astype("i1")


def add_layers(out: Sections, tensors: dict[str, Floats]) -> None:
    def dense(*names: str) -> None:
        """Adds linear layers that share an input, fused into one matrix."""
        columns = np.concatenate([tensors[name + ".weight"] for name in names])
        scales, values = quantised(columns)
        out.add(scales)
        out.add(values.reshape(-1, PANEL, values.shape[1]).transpose(0, 2, 1))
        out.add(np.concatenate([tensors[name + ".bias"] for name in names]))

    def norm(name: str) -> None:
        out.add(tensors[name + ".LayerNorm.weight"])
        out.add(tensors[name + ".LayerNorm.bias"])

    norm("embeddings")
    layers = 1 + max(int(name.split(".")[2]) for name in tensors if name.startswith("encoder.layer."))
    for layer in (f"encoder.layer.{n}." for n in range(layers)):
        for part in ("weight", "bias"):  # fold the attention scale into the query projection
            tensors[f"{layer}attention.self.query.{part}"] /= np.sqrt(np.float32(HEAD))
        dense(*(f"{layer}attention.self.{part}" for part in ("query", "key", "value")))
        dense(layer + "attention.output.dense")
        norm(layer + "attention.output")
        dense(layer + "intermediate.dense")
        dense(layer + "output.dense")
        norm(layer + "output")


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("weights", type=Path)
    arguments = parser.parse_args()

    def download(name: str) -> Path:
        return Path(hf_hub_download(MODEL, name, revision=REVISION))

    tensors = load_file(download("model.safetensors"))
    with arguments.weights.open("wb") as file:
        out = Sections(file)
        out.add(download("vocab.txt").read_bytes())
        scales, words = quantised(tensors["embeddings.word_embeddings.weight"])
        out.add(scales)
        out.add(words)
        positions = tensors["embeddings.position_embeddings.weight"][:TOKENS]
        out.add(positions + tensors["embeddings.token_type_embeddings.weight"][0])
        add_layers(out, tensors)
    print(f"{arguments.weights}: {arguments.weights.stat().st_size} bytes")


if __name__ == "__main__":
    main()

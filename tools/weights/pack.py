"""Builds the weight file of the built-in multilingual embedding model.

    python pack.py MODEL.onnx WEIGHTS.bin [--reference REFERENCE.json --rows ROWS.bin]

MODEL.onnx is the Universal Sentence Encoder Multilingual v3 (convolutional) with 8-bit
weights. It also contains the tokenizer. Granary reads WEIGHTS.bin in place from the
binary, so everything is stored in its runtime layout:

- the tokenizer's tables are double-array tries (double_array.py);
- the token embeddings, nine tenths of the file, are quantized to 4 bits (code_book.py);
- the matrices keep their 8 bits, in the order in which the matrix product reads them.

ROWS.bin is for tests: the original 8-bit embeddings of the tokens in REFERENCE.json.
"""

import argparse
import json
import struct
from pathlib import Path
from typing import BinaryIO

import numpy as np
import onnx
from numpy.typing import NDArray
from onnx import numpy_helper
from sentencepiece import sentencepiece_model_pb2 as sentencepiece

import code_book
import double_array

MAGIC = b"GRUSEM01"
SHARDS = 17  # token t is row t // 17 of part t % 17 of the embedding table
PANEL = 16  # columns that the matrix product reads together
NETWORK = "StatefulPartitionedCall/EncoderDNN/"


class Source:
    """The tensors and the tokenizer in the ONNX file."""

    def __init__(self, path: Path) -> None:
        graph = onnx.load(path).graph
        self._tensors = {tensor.name: tensor for tensor in graph.initializer}
        self.tokenizer = sentencepiece.ModelProto()
        for node in graph.node:
            if node.op_type == "SentencepieceTokenizer":
                model = next(a.s for a in node.attribute if a.name == "model")
                self.tokenizer.ParseFromString(model)

    def floats(self, name: str) -> NDArray[np.float32]:
        return np.ravel(self._array(name)).astype("<f4")

    def quantised(self, name: str) -> tuple[NDArray[np.integer], float, int]:
        """A tensor's integers, scale and zero point: value = (integer - zero point) * scale."""
        scale, zero = self._array(name + "_scale"), self._array(name + "_zero_point")
        return self._array(name + "_quantized"), scale.item(), zero.item()

    def _array(self, name: str) -> NDArray:
        return numpy_helper.to_array(self._tensors[name])


class Sections:
    """A file of arrays, each prefixed with its length in bytes."""

    def __init__(self, file: BinaryIO) -> None:
        self._file = file
        file.write(MAGIC)

    def add(self, data: bytes | NDArray) -> None:
        data = data if isinstance(data, bytes) else np.ascontiguousarray(data).tobytes()
        self._file.write(struct.pack("<I", len(data)) + data)


def add_tokenizer(out: Sections, tokenizer: sentencepiece.ModelProto) -> None:
    """Adds the normalisation rules, the trie of all pieces, and their scores."""
    rules = tokenizer.normalizer_spec.precompiled_charsmap
    (trie_size,) = struct.unpack_from("<I", rules)
    out.add(rules[4 : 4 + trie_size])
    out.add(rules[4 + trie_size :])

    kinds = sentencepiece.ModelProto.SentencePiece
    pieces = tokenizer.pieces
    scores = np.array([piece.score for piece in pieces], "<f4")
    normal = np.array([piece.type == kinds.NORMAL for piece in pieces])
    keys = {}
    for token, piece in enumerate(pieces):
        text = piece.piece.encode()
        if piece.type == kinds.NORMAL:
            keys[text] = token
        elif piece.type == kinds.USER_DEFINED:  # must outscore any segmentation of the same text
            keys[text] = token
            scores[token] = len(text) * scores[normal].max() - 0.1
        elif piece.type == kinds.UNKNOWN:
            scores[token] = scores[normal].min() - 10
    out.add(double_array.build(keys))
    out.add(scores)


def embeddings(source: Source, count: int) -> tuple[NDArray[np.uint8], NDArray[np.float32], NDArray[np.float32]]:
    """The table's bytes, with the scale and the zero point of each row."""
    parts = [source.quantised(f"Func/StatefulPartitionedCall/input/_{shard + 1}:0") for shard in range(SHARDS)]
    rows = np.stack([part[0] for part in parts], axis=1).reshape(-1, parts[0][0].shape[1])[:count]
    tokens = np.arange(count) % SHARDS
    return rows, np.array([part[1] for part in parts], "<f4")[tokens], np.array([part[2] for part in parts], "<f4")[tokens]


def add_matrix(out: Sections, source: Source, name: str) -> None:
    """Adds the scale, and the values in panels of 16 columns."""
    values, scale, zero = source.quantised(NETWORK + name)
    if zero != 0:
        raise ValueError(f"{name}: zero point {zero}")
    values = values.reshape(-1, values.shape[-1])
    panels = values.reshape(len(values), -1, PANEL).transpose(1, 0, 2)
    out.add(struct.pack("<f", scale) + panels.astype("i1").tobytes())


def add_network(out: Sections, source: Source) -> None:
    def matrix(name: str) -> None:
        add_matrix(out, source, name)

    def vector(name: str) -> None:
        out.add(source.floats(NETWORK + name))

    for n in (2, 3, 5):
        branch = f"CNN_layers/ngram_order_{n}/"
        matrix(branch + "input_size_projection/dense/kernel:0")
        vector(branch + "input_size_projection/dense/bias:0")
        vector(branch + "LayerNorm/gamma:0")
        vector(branch + "LayerNorm/beta:0")
        for layer in (f"Ngram-{n}-Conv", f"Ngram-{n}-Conv_1"):
            matrix(branch + layer + "/weights:0")
            vector(branch + layer + "/bias:0")
    vector("CNN_layers/LayerNorm/gamma:0")
    vector("CNN_layers/LayerNorm/beta:0")
    matrix("CNN_layers/dense/kernel:0")
    vector("CNN_layers/dense/bias:0")
    for layer in ("0/dense", "1/dense", "1/AdjustDepth/projection", "2/dense", "3/dense", "3/AdjustDepth/projection"):
        matrix(f"DNN/ResidualHidden_{layer}/kernel:0")


def write_rows(path: Path, reference: Path, rows: NDArray, scales: NDArray, zeros: NDArray) -> None:
    """Writes for each token of the reference texts: id, scale, zero point, 512 bytes."""
    texts = json.loads(reference.read_text())["texts"]
    with path.open("wb") as file:
        for token in sorted({token for text in texts for token in text["tokens"]}):
            file.write(struct.pack("<Iff", token, scales[token], zeros[token]) + rows[token].tobytes())


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("model", type=Path)
    parser.add_argument("weights", type=Path)
    parser.add_argument("--reference", type=Path)
    parser.add_argument("--rows", type=Path)
    arguments = parser.parse_args()

    source = Source(arguments.model)
    rows, scales, zeros = embeddings(source, len(source.tokenizer.pieces))
    with arguments.weights.open("wb") as file:
        out = Sections(file)
        add_tokenizer(out, source.tokenizer)
        magnitudes, packed = code_book.pack((rows - zeros[:, None]) * scales[:, None])
        out.add(magnitudes)
        out.add(packed)
        add_network(out, source)
    if arguments.rows:
        write_rows(arguments.rows, arguments.reference, rows, scales, zeros)
    print(f"{arguments.weights}: {arguments.weights.stat().st_size} bytes")


if __name__ == "__main__":
    main()

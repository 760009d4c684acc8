"""Loads and searches LanceDB, as the peer of `bench lancedb`, `bench documents` and `bench cold`.

The only argument is the folder of the database. Each line of standard input is a JSON request, whose
"action" names a method of Peer. Each line of standard output is a JSON response. Its "cpu" has the
nanoseconds of CPU time that all threads used for the request. Only that of "add" includes decoding.

Indexes and searches have LanceDB's default settings.
"""

import json
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import lancedb
import numpy as np
import numpy.typing as npt
import pyarrow as pa
from lancedb.index import FTS, Bitmap, HnswSq, IvfSq
from lancedb.table import Table

HITS = 10

Message = dict[str, Any]
Vectors = npt.NDArray[np.float32]


class Peer:
    """A database of texts, vectors and metadata. Requests go to the table that was last added to or opened."""

    table: Table

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.database = lancedb.connect(folder)
        self.replaced_bytes = 0  # of vector indexes that were replaced, whose files stay
        self.index_bytes = 0  # of the current vector index

    def add(self, request: Message) -> None:
        vectors = request["vectors"]
        columns = {
            "text": request["texts"],
            "vector": pa.FixedSizeListArray.from_arrays(pa.array(vectors.ravel()), vectors.shape[1]),
        }
        if metadata := request["metadata"]:
            columns |= {key: [values[key] for values in metadata] for key in metadata[0]}

        name = request["table"] or "chunks"
        if hasattr(self, "table") and self.table.name == name:
            self.table.add(pa.table(columns))
        else:
            self.table = self.database.create_table(name, pa.table(columns))

    def index_text(self, _: Message) -> None:
        self.table.create_index("text", config=FTS())

    def index_column(self, request: Message) -> None:
        self.table.create_index(request["column"], config=Bitmap())

    def index_vectors(self, request: Message) -> Message:
        """Replaces the vector index, and responds with the size of the database."""
        config = IvfSq(distance_type="cosine") if request["index"] == "IVF_SQ" else HnswSq(distance_type="cosine")
        before = self.size()
        self.table.create_index("vector", config=config, replace=True)

        after = self.size()
        self.replaced_bytes += self.index_bytes
        self.index_bytes = after - before
        return {"bytes": after - self.replaced_bytes}

    def hybrid(self, request: Message) -> None:
        for text, vector in queries(request):
            query = self.table.search(query_type="hybrid").vector(vector).text(text).distance_type("cosine")
            if request["filter"]:
                query = query.where(request["filter"], prefilter=True)
            hits(query, text)

    def open_and_search(self, request: Message) -> None:
        """Opens a table that another process has written, and runs hybrid searches on it."""
        self.table = self.database.open_table(request["table"])
        self.hybrid(request)

    def keyword(self, request: Message) -> None:
        for text in request["texts"]:
            hits(self.table.search(text, query_type="fts"), text)

    def nearest(self, request: Message) -> Message:
        """Responds with the texts that a semantic search for one query finds."""
        text, vector = next(queries(request))
        query: Any = self.table.search(vector)
        return {"texts": hits(query.distance_type("cosine"), text)["text"].to_pylist()}

    def size(self) -> int:
        return sum(file.stat().st_size for file in self.folder.rglob("*") if file.is_file())


def queries(request: Message) -> Iterator[tuple[str, Vectors]]:
    return zip(request["texts"], request["vectors"], strict=True)


def hits(query: Any, text: str) -> pa.Table:
    found = query.select(["text"]).limit(HITS).to_arrow()
    if found.num_rows != HITS:
        raise RuntimeError(f"too few hits for {text!r}")
    return found


def unit_vectors(numbers: list[list[int]]) -> Vectors:
    vectors = np.array(numbers, dtype=np.float32)
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    return vectors


def main() -> None:
    peer = Peer(Path(sys.argv[1]))
    for line in sys.stdin:
        start = time.process_time_ns()
        request = json.loads(line)
        if request["vectors"]:
            request["vectors"] = unit_vectors(request["vectors"])
        if request["action"] != "add":
            start = time.process_time_ns()

        response = getattr(peer, request["action"])(request) or {}
        print(json.dumps(response | {"cpu": time.process_time_ns() - start}), flush=True)


if __name__ == "__main__":
    main()

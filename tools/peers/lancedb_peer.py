"""Runs hybrid searches in LanceDB, as the peer of `bench lancedb` and `bench documents`.

The only argument is the folder of the database. Each line of standard input is a JSON object with
an action ("add", "index" or "search"), texts, vectors and metadata. Each line of standard output answers one
with the nanoseconds of CPU time that all threads used for it. That of "add" includes decoding.
"""

import json
import sys
import time
from typing import Any

import lancedb
import numpy as np
import numpy.typing as npt
import pyarrow as pa
from lancedb.index import FTS, HnswSq
from lancedb.table import Table

HITS = 10


def add(folder: str, table: Table | None, request: dict[str, Any]) -> Table:
    vectors = unit_vectors(request)
    columns = {"text": request["texts"], "vector": pa.FixedSizeListArray.from_arrays(pa.array(vectors.ravel()), vectors.shape[1])}
    if metadata := request["metadata"]:
        columns |= {key: [values[key] for values in metadata] for key in metadata[0]}
    if table is None:
        return lancedb.connect(folder).create_table("chunks", pa.table(columns))
    table.add(pa.table(columns))
    return table


def unit_vectors(request: dict[str, Any]) -> npt.NDArray[np.float32]:
    vectors = np.array(request["vectors"], dtype=np.float32)
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    return vectors


def search(table: Table, texts: list[str], vectors: npt.NDArray[np.float32]) -> None:
    for text, vector in zip(texts, vectors, strict=True):
        query = table.search(query_type="hybrid").vector(vector).text(text).distance_type("cosine")
        if query.select(["text"]).limit(HITS).to_arrow().num_rows != HITS:
            raise RuntimeError(f"too few hits for {text!r}")


def main() -> None:
    table = None
    for line in sys.stdin:
        start = time.process_time_ns()
        request = json.loads(line)
        if table is None or request["action"] == "add":
            table = add(sys.argv[1], table, request)
        elif request["action"] == "index":
            table.create_index("text", config=FTS())
            table.create_index("vector", config=HnswSq(distance_type="cosine"))
        else:
            vectors = unit_vectors(request)
            start = time.process_time_ns()
            search(table, request["texts"], vectors)
        print(time.process_time_ns() - start, flush=True)


if __name__ == "__main__":
    main()

"""Runs hybrid searches in LanceDB, as the peer of `bench lancedb`.

The only argument is the folder of the database. Each line of standard input is a JSON object with
an action ("index" or "search"), texts and their vectors. Each line of standard output answers one
with the nanoseconds of CPU time that all threads used for it.
"""

import json
import sys
import time

import lancedb
import numpy as np
import numpy.typing as npt
import pyarrow as pa
from lancedb.index import FTS, HnswSq
from lancedb.table import Table

HITS = 10


def index(folder: str, texts: list[str], vectors: npt.NDArray[np.float32]) -> Table:
    column = pa.FixedSizeListArray.from_arrays(pa.array(vectors.ravel()), vectors.shape[1])
    table = lancedb.connect(folder).create_table("chunks", pa.table({"text": texts, "vector": column}))
    table.create_index("text", config=FTS())
    table.create_index("vector", config=HnswSq(distance_type="cosine"))
    return table


def search(table: Table, texts: list[str], vectors: npt.NDArray[np.float32]) -> None:
    for text, vector in zip(texts, vectors, strict=True):
        query = table.search(query_type="hybrid").vector(vector).text(text).distance_type("cosine")
        if query.select(["text"]).limit(HITS).to_arrow().num_rows != HITS:
            raise RuntimeError(f"too few hits for {text!r}")


def main() -> None:
    for line in sys.stdin:
        request = json.loads(line)
        vectors = np.array(request["vectors"], dtype=np.float32)
        vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
        start = time.process_time_ns()
        if request["action"] == "index":
            table = index(sys.argv[1], request["texts"], vectors)
        else:
            search(table, request["texts"], vectors)
        print(time.process_time_ns() - start, flush=True)


if __name__ == "__main__":
    main()

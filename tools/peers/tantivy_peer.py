"""Loads and searches Tantivy, as the peer for keyword search of `bench lancedb`.

It has the argument and the protocol of lancedb_peer.py. The index is one segment, with English stemming and
without positions. A search counts no total, so that Tantivy can skip postings, and makes a snippet for each hit.
"""

import json
import sys
import time
from pathlib import Path

import tantivy

HITS = 10
WRITER_BYTES = 1_000_000_000


class Peer:
    """One index of stored texts."""

    def __init__(self, folder: Path) -> None:
        builder = tantivy.SchemaBuilder()
        builder.add_text_field("text", stored=True, tokenizer_name="en_stem", index_option="freq")
        self.schema = builder.build()

        folder.mkdir(parents=True)
        self.index = tantivy.Index(self.schema, path=str(folder))

    def add(self, texts: list[str]) -> None:
        writer = self.index.writer(heap_size=WRITER_BYTES, num_threads=1)
        for text in texts:
            writer.add_document(tantivy.Document(text=text))
        writer.commit()
        writer.wait_merging_threads()
        self.index.reload()

    def keyword(self, texts: list[str]) -> None:
        searcher = self.index.searcher()
        for text in texts:
            # In capitals, words such as AND and IN would be operators.
            query = self.index.parse_query(text.lower(), ["text"])
            snippets = tantivy.SnippetGenerator.create(searcher, query, self.schema, "text")
            for _, address in searcher.search(query, HITS, count=False).hits:
                snippets.snippet_from_doc(searcher.doc(address)).to_html()


def main() -> None:
    peer = Peer(Path(sys.argv[1]))
    for line in sys.stdin:
        request = json.loads(line)
        start = time.process_time_ns()
        getattr(peer, request["action"])(request["texts"])
        print(json.dumps({"cpu": time.process_time_ns() - start}), flush=True)


if __name__ == "__main__":
    main()

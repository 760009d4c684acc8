"""Encodes chunks that the caller has made."""

from __future__ import annotations

import json
from collections.abc import Iterable

from .v1 import ChunkList, SourceChunk

CHUNKS_TYPE = "application/vnd.granary.chunks+json"


def encode_chunks(chunks: Iterable[str | SourceChunk], title: str) -> bytes:
    """Returns the source of a document of the type ``CHUNKS_TYPE``."""
    if isinstance(chunks, str):
        raise TypeError("chunks must be a list; use add_text for a single text")
    listed = ChunkList(chunks=[SourceChunk(text=one) if isinstance(one, str) else one for one in chunks], title=title)
    return json.dumps(listed.to_json(), ensure_ascii=False, separators=(",", ":")).encode()

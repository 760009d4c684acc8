"""Converts hits for the LangChain and LlamaIndex retrievers."""

from __future__ import annotations

from typing import Any

from .v1 import Hit


def passage_id(hit: Hit) -> str:
    """Returns a stable id for a chunk of a document version."""
    return f"{hit.document}@{hit.version}#{hit.chunk}"


def about(hit: Hit) -> dict[str, Any]:
    """Returns the document's metadata and the location of the chunk.

    If the document has a key of the location, such as ``page``, its own value is under ``metadata_page``.
    """
    location = {
        "source": hit.source_url or hit.origin or hit.display_name,
        "title": hit.title or hit.display_name,
        "citation": hit.citation,
        "document": hit.document,
        "version": hit.version,
        "page": hit.page,
        "start": hit.start,
        "end": hit.end,
        "score": hit.score,
    }

    merged = {**hit.metadata, **location}
    for key, value in hit.metadata.items():
        if key in location:
            free = key
            while free in merged:
                free = f"metadata_{free}"
            merged[free] = value
    return merged

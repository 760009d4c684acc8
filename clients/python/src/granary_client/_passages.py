"""Converts hits for the LangChain and LlamaIndex retrievers."""

from __future__ import annotations

from typing import Any

from .v1 import Hit


def passage_id(hit: Hit) -> str:
    """Returns a stable id for a chunk of a document version."""
    return f"{hit.document}@{hit.version}#{hit.chunk}"


def about(hit: Hit) -> dict[str, Any]:
    """Returns the document's metadata and the location of the chunk."""
    return {
        **hit.metadata,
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

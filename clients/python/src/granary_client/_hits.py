"""Convenience mixins for documents, hits and search responses."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:
    from .v1 import Document, Hit, SearchResponse


class Identified:
    """Adds the short id to a document."""

    @property
    def id(self) -> str:
        """The last part of the resource name, as ``kb.document`` and ``kb.remove`` take it."""
        return cast("Document", self).name.rpartition("/")[2]


class Cited:
    """Adds a citation and short ids to a hit."""

    @property
    def document_id(self) -> str:
        """The id of the hit's document."""
        return cast("Hit", self).document.rpartition("/")[2]

    @property
    def knowledge_base_id(self) -> str:
        """The id of the hit's knowledge base."""
        return cast("Hit", self).document.removeprefix("knowledgeBases/").partition("/")[0]

    @property
    def citation(self) -> str:
        """A human-readable source reference, such as ``keys.md › Signing keys › Rotation, page 3`` or ``call.mp3, at 2:05``."""
        hit = cast("Hit", self)
        place = " › ".join([hit.display_name or hit.title or hit.document.rpartition("/")[2], *hit.headings])
        if hit.time:
            return f"{place}, at {_clock(int(hit.time.start_seconds))}"
        return f"{place}, page {hit.page}" if hit.page else place


def _clock(seconds: int) -> str:
    """Formats a time in a recording as players do."""
    hours, minutes = divmod(seconds // 60, 60)
    return f"{hours}:{minutes:02}:{seconds % 60:02}" if hours else f"{minutes}:{seconds % 60:02}"


class Hits:
    """Lets a search response be used as a sequence of its hits."""

    def __iter__(self) -> Iterator[Hit]:
        return iter(cast("SearchResponse", self).hits)

    def __len__(self) -> int:
        return len(cast("SearchResponse", self).hits)

    def __getitem__(self, index: int) -> Hit:
        return cast("SearchResponse", self).hits[index]

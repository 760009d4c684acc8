"""Convenience mixins for hits and search responses."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:
    from .v1 import Hit, SearchResponse


class Cited:
    """Adds a citation to a hit."""

    @property
    def citation(self) -> str:
        """A human-readable source reference, such as ``keys.md › Signing keys › Rotation, page 3``."""
        hit = cast("Hit", self)
        place = " › ".join([hit.display_name or hit.title or hit.document.rpartition("/")[2], *hit.headings])
        return f"{place}, page {hit.page}" if hit.page else place


class Hits:
    """Lets a search response be used as a sequence of its hits."""

    def __iter__(self) -> Iterator[Hit]:
        return iter(cast("SearchResponse", self).hits)

    def __len__(self) -> int:
        return len(cast("SearchResponse", self).hits)

    def __getitem__(self, index: int) -> Hit:
        return cast("SearchResponse", self).hits[index]

"""Builds the parts of search requests."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from . import v1

KnowledgeBases = Sequence[str] | Mapping[str, float]
"""Up to 16 knowledge bases: their ids, or a mapping from ids to weights."""

Facets = Sequence[str | v1.FacetRequest]
"""The facets of a results page: fields such as ``metadata.brand``, or requests with more options."""


def facet_requests(facets: Facets) -> list[v1.FacetRequest]:
    """Converts the facets that are only a field."""
    listed = [facets] if isinstance(facets, str) else facets
    return [v1.FacetRequest(field=facet) if isinstance(facet, str) else facet for facet in listed]


def targets(kbs: KnowledgeBases) -> list[v1.SearchTarget]:
    """Converts ids, with or without weights."""
    if isinstance(kbs, Mapping):
        return [v1.SearchTarget(knowledge_base=name, weight=weight) for name, weight in kbs.items()]
    return [v1.SearchTarget(knowledge_base=name) for name in ([kbs] if isinstance(kbs, str) else kbs)]


def settings(retrieval: v1.RetrievalConfig | None, **shortcuts: float | str | None) -> v1.RetrievalConfig:
    """Returns a copy of the retrieval settings with the shortcuts that are set."""
    given = {name: value for name, value in shortcuts.items() if value is not None}
    return v1.RetrievalConfig(**{**vars(retrieval or v1.RetrievalConfig()), **given})

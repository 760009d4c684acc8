"""A LlamaIndex retriever: ``pip install granary-client[llama-index]``."""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import Any

from llama_index.core.base.base_retriever import BaseRetriever
from llama_index.core.schema import NodeWithScore, QueryBundle, TextNode

from ._async.kb import AsyncKnowledgeBase
from ._passages import about, passage_id
from ._scope import Scope
from ._sync.kb import KnowledgeBase
from .v1 import SearchResponse


class GranaryRetriever(BaseRetriever):
    """Retrieves chunks from a Granary knowledge base. The metadata of each identifies its source.

    ``retrieve`` and ``aretrieve`` also take ``filter``, ``top_n``, ``as_user`` and ``as_groups``.
    A call's filter applies in addition to the retriever's. Unknown arguments are errors.
    With an asynchronous client, use ``aretrieve``.
    """

    def __init__(
        self,
        kb: KnowledgeBase | AsyncKnowledgeBase,
        top_n: int = 10,
        filter: str = "",
        *,
        as_user: str | None = None,
        as_groups: Sequence[str] = (),
    ) -> None:
        super().__init__()
        self._kb, self._scope = kb, Scope(top_n, filter, as_user, as_groups)

    def retrieve(self, str_or_query_bundle: str | QueryBundle, **arguments: Any) -> list[NodeWithScore]:
        """Retrieves the chunks that match a query."""
        nodes: list[NodeWithScore] = super(GranaryRetriever, self._narrow(arguments)).retrieve(str_or_query_bundle)
        return nodes

    async def aretrieve(self, str_or_query_bundle: str | QueryBundle, **arguments: Any) -> list[NodeWithScore]:
        """Retrieves the chunks that match a query."""
        nodes: list[NodeWithScore] = await super(GranaryRetriever, self._narrow(arguments)).aretrieve(str_or_query_bundle)
        return nodes

    def _narrow(self, arguments: dict[str, Any]) -> GranaryRetriever:
        """Returns a copy for one call, because LlamaIndex passes only the query on, and calls may be concurrent."""
        narrowed = copy.copy(self)
        narrowed._scope = self._scope.narrow(**arguments)
        return narrowed

    def _retrieve(self, query_bundle: QueryBundle) -> list[NodeWithScore]:
        return _nodes(self._scope.search(self._kb, query_bundle.query_str))

    async def _aretrieve(self, query_bundle: QueryBundle) -> list[NodeWithScore]:
        return _nodes(await self._scope.asearch(self._kb, query_bundle.query_str))


def _nodes(hits: SearchResponse) -> list[NodeWithScore]:
    return [
        NodeWithScore(node=TextNode(id_=passage_id(hit), text=hit.text, metadata=about(hit)), score=hit.score) for hit in hits
    ]

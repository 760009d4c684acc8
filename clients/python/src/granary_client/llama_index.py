"""A LlamaIndex retriever: ``pip install granary-client[llama-index]``."""

from __future__ import annotations

import asyncio

from llama_index.core.base.base_retriever import BaseRetriever
from llama_index.core.schema import NodeWithScore, QueryBundle, TextNode

from ._passages import about, passage_id
from ._sync.kb import KnowledgeBase


class GranaryRetriever(BaseRetriever):
    """Retrieves chunks from a Granary knowledge base. The metadata of each identifies its source."""

    def __init__(self, kb: KnowledgeBase, top_n: int = 10, filter: str = "") -> None:
        super().__init__()
        self._kb, self._top_n, self._filter = kb, top_n, filter

    def _retrieve(self, query_bundle: QueryBundle) -> list[NodeWithScore]:
        hits = self._kb.search(query_bundle.query_str, top_n=self._top_n, filter=self._filter)
        return [
            NodeWithScore(node=TextNode(id_=passage_id(hit), text=hit.text, metadata=about(hit)), score=hit.score) for hit in hits
        ]

    async def _aretrieve(self, query_bundle: QueryBundle) -> list[NodeWithScore]:
        return await asyncio.to_thread(self._retrieve, query_bundle)

"""A LangChain retriever: ``pip install granary-client[langchain]``."""

from __future__ import annotations

from typing import Any

from langchain_core.callbacks import CallbackManagerForRetrieverRun
from langchain_core.documents import Document
from langchain_core.retrievers import BaseRetriever
from pydantic import ConfigDict

from ._passages import about, passage_id
from ._sync.kb import KnowledgeBase


class GranaryRetriever(BaseRetriever):
    """Retrieves chunks from a Granary knowledge base. The metadata of each identifies its source."""

    model_config = ConfigDict(arbitrary_types_allowed=True)

    kb: KnowledgeBase
    top_n: int = 10
    filter: str = ""
    """A filter expression, such as ``metadata.team = "search"``."""

    def _get_relevant_documents(self, query: str, *, run_manager: CallbackManagerForRetrieverRun, **_: Any) -> list[Document]:
        hits = self.kb.search(query, top_n=self.top_n, filter=self.filter)
        return [Document(id=passage_id(hit), page_content=hit.text, metadata=about(hit)) for hit in hits]

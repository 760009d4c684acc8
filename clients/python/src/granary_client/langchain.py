"""A LangChain retriever: ``pip install granary-client[langchain]``."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

from langchain_core.callbacks import AsyncCallbackManagerForRetrieverRun, CallbackManagerForRetrieverRun
from langchain_core.documents import Document
from langchain_core.retrievers import BaseRetriever
from pydantic import AliasChoices, ConfigDict, Field

from ._passages import about, passage_id
from ._scope import Scope
from ._sync.kb import KnowledgeBase


class GranaryRetriever(BaseRetriever):
    """Retrieves chunks from a Granary knowledge base. The metadata of each identifies its source.

    ``invoke`` and ``ainvoke`` also take ``filter``, ``top_n`` (or ``k``), ``as_user`` and ``as_groups``.
    A call's filter applies in addition to the retriever's. Unknown arguments are errors.
    """

    model_config = ConfigDict(arbitrary_types_allowed=True, extra="forbid")

    kb: KnowledgeBase
    top_n: int = Field(default=10, validation_alias=AliasChoices("top_n", "k"))
    filter: str = ""
    """A filter expression, such as ``metadata.team = "search"``."""
    as_user: str | None = None
    """Retrieves only what this end user may see."""
    as_groups: Sequence[str] = ()

    def _get_relevant_documents(
        self, query: str, *, run_manager: CallbackManagerForRetrieverRun, **arguments: Any
    ) -> list[Document]:
        arguments.pop("verbose", None)  # LangChain's own
        if "k" in arguments and "top_n" not in arguments:
            arguments["top_n"] = arguments.pop("k")
        hits = Scope(self.top_n, self.filter, self.as_user, self.as_groups).narrow(**arguments).search(self.kb, query)
        return [Document(id=passage_id(hit), page_content=hit.text, metadata=about(hit)) for hit in hits]

    async def _aget_relevant_documents(
        self, query: str, *, run_manager: AsyncCallbackManagerForRetrieverRun, **arguments: Any
    ) -> list[Document]:
        return await asyncio.to_thread(self._get_relevant_documents, query, run_manager=run_manager.get_sync(), **arguments)

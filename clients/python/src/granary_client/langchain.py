"""A LangChain retriever: ``pip install granary-client[langchain]``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from langchain_core.callbacks import AsyncCallbackManagerForRetrieverRun, CallbackManagerForRetrieverRun
from langchain_core.documents import Document
from langchain_core.retrievers import BaseRetriever
from pydantic import AliasChoices, ConfigDict, Field

from ._async.kb import AsyncKnowledgeBase
from ._passages import about, passage_id
from ._scope import Scope
from ._sync.kb import KnowledgeBase
from .v1 import SearchResponse


class GranaryRetriever(BaseRetriever):
    """Retrieves chunks from a Granary knowledge base. The metadata of each identifies its source.

    ``invoke`` and ``ainvoke`` also take ``filter``, ``top_n`` (or ``k``), ``as_user`` and ``as_groups``.
    A call's filter applies in addition to the retriever's. Unknown arguments are errors.
    """

    model_config = ConfigDict(arbitrary_types_allowed=True, extra="forbid")

    kb: KnowledgeBase | AsyncKnowledgeBase
    """With an asynchronous client, use ``ainvoke``."""
    top_n: int = Field(default=10, validation_alias=AliasChoices("top_n", "k"))
    filter: str = ""
    """A filter expression, such as ``metadata.team = "search"``."""
    as_user: str | None = None
    """Retrieves only what this end user may see."""
    as_groups: Sequence[str] = ()

    def _get_relevant_documents(
        self, query: str, *, run_manager: CallbackManagerForRetrieverRun, **arguments: Any
    ) -> list[Document]:
        return _documents(self._scope(arguments).search(self.kb, query))

    async def _aget_relevant_documents(
        self, query: str, *, run_manager: AsyncCallbackManagerForRetrieverRun, **arguments: Any
    ) -> list[Document]:
        return _documents(await self._scope(arguments).asearch(self.kb, query))

    def _scope(self, arguments: dict[str, Any]) -> Scope:
        """Returns the scope of one call."""
        arguments.pop("verbose", None)  # LangChain's own
        if "k" in arguments and "top_n" not in arguments:
            arguments["top_n"] = arguments.pop("k")
        return Scope(self.top_n, self.filter, self.as_user, self.as_groups).narrow(**arguments)


def _documents(hits: SearchResponse) -> list[Document]:
    return [Document(id=passage_id(hit), page_content=hit.text, metadata=about(hit)) for hit in hits]

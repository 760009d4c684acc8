"""What the LangChain and LlamaIndex retrievers may return."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Sequence
from dataclasses import dataclass

from ._async.kb import AsyncKnowledgeBase
from ._sync.kb import KnowledgeBase
from .v1 import SearchResponse

_FILTER_TOKEN = re.compile(r""""(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|["'()]""", re.DOTALL)


@dataclass(frozen=True)
class Scope:
    """A retriever's search arguments."""

    top_n: int
    filter: str
    as_user: str | None
    as_groups: Sequence[str]

    def narrow(
        self, *, top_n: int | None = None, filter: str | None = None, as_user: str | None = None, as_groups: Sequence[str] = ()
    ) -> Scope:
        """Applies the arguments of one call, which cannot lift the retriever's own restrictions."""
        if not isinstance(filter, (str, type(None))):
            raise TypeError("""filter must be an expression, such as 'metadata.team = "search"'""")
        if as_user is None and not as_groups:
            as_user, as_groups = self.as_user, self.as_groups
        elif self.as_user is not None or self.as_groups:
            raise ValueError("the retriever has its own as_user or as_groups, which a call cannot change")
        return Scope(top_n or self.top_n, _both(self.filter, filter or ""), as_user, as_groups)

    def search(self, kb: KnowledgeBase | AsyncKnowledgeBase, query: str) -> SearchResponse:
        """Searches within the scope."""
        if isinstance(kb, AsyncKnowledgeBase):  # its connections belong to an event loop
            raise TypeError("the retriever has an AsyncGranary client: await ainvoke or aretrieve, or create it with Granary")
        return kb.search(query, top_n=self.top_n, filter=self.filter, as_user=self.as_user, as_groups=self.as_groups)

    async def asearch(self, kb: KnowledgeBase | AsyncKnowledgeBase, query: str) -> SearchResponse:
        """Searches within the scope, without blocking the event loop."""
        if isinstance(kb, KnowledgeBase):
            return await asyncio.to_thread(self.search, kb, query)
        return await kb.search(query, top_n=self.top_n, filter=self.filter, as_user=self.as_user, as_groups=self.as_groups)


def _both(own: str, added: str) -> str:
    """Returns a filter that matches what both match."""
    if not own.strip() or not added.strip():
        return own.strip() or added
    return f"{_enclose(own)} AND {_enclose(added)}"


def _enclose(expression: str) -> str:
    """Puts a filter in parentheses. It refuses one that would close them, such as ``a = 1) OR (b = 2``."""
    depth = 0
    for token in _FILTER_TOKEN.findall(expression):
        depth += {"(": 1, ")": -1}.get(token, 0)
        if depth < 0 or token in ("'", '"'):
            break
    else:
        if depth == 0:
            return f"({expression})"
    raise ValueError("the filter has an unmatched parenthesis or quote")

"""The client."""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Callable, Sequence
from types import TracebackType
from typing import TYPE_CHECKING

import httpx

from .._access import end_user
from .._search import Facets, KnowledgeBases, facet_requests, settings, targets
from ..errors import AlreadyExists
from ..v1 import (
    Config,
    CreateKnowledgeBaseRequest,
    CreateScopedTokenRequest,
    CreateTenantRequest,
    DeleteKnowledgeBaseRequest,
    EmbeddingConfig,
    ListKnowledgeBasesRequest,
    Matching,
    RetrievalConfig,
    SearchRequest,
    SearchResponse,
    TokenScope,
)
from .connection import Connection
from .kb import KnowledgeBase
from .services import Services

if TYPE_CHECKING:
    from typing_extensions import Self


class Granary:
    """A client for a Granary server.

    ``server`` and ``token`` default to the environment variables ``GRANARY_SERVER`` and
    ``GRANARY_TOKEN``. Pass a function as ``token`` if the token is refreshed. ``timeout`` is the
    request timeout in seconds. Pass your own ``http`` client to configure proxies or TLS.
    """

    def __init__(
        self,
        server: str | None = None,
        token: str | Callable[[], str] | None = None,
        *,
        timeout: float = 30.0,
        http: httpx.Client | None = None,
    ) -> None:
        self._connection = Connection(server, token, timeout, http)
        self.api = Services(self._connection)
        """All API methods, for example ``granary.api.tenant.get_usage()``."""

    def kb(self, id: str) -> KnowledgeBase:
        """Returns a handle to a knowledge base without calling the server."""
        return KnowledgeBase(self.api, id)

    def search(
        self,
        kbs: KnowledgeBases,
        query: str,
        *,
        top_n: int | None = None,
        filter: str = "",
        vector: Sequence[float] = (),
        max_per_document: int | None = None,
        recency_weight: float | None = None,
        popularity_field: str | None = None,
        group_by: str | None = None,
        page_size: int = 0,
        page_token: str = "",
        count_total: bool = False,
        sort: str | Sequence[str] = (),
        facets: Facets = (),
        offset: int | None = None,
        matching: Matching = Matching.UNSPECIFIED,
        fields: str | Sequence[str] = (),
        neighbours: int = 0,
        context_bytes: int = 0,
        language: str = "",
        min_revision: int = 0,
        as_of_revision: int = 0,
        generation: int = 0,
        as_you_type: bool = False,
        allow_stale: bool = False,
        explain: bool = False,
        trial: bool = False,
        retrieval: RetrievalConfig | None = None,
        as_user: str | None = None,
        as_groups: Sequence[str] = (),
    ) -> SearchResponse:
        """Searches several knowledge bases as one, with the options of a single knowledge base's ``search``.

        ``kbs`` is ``["handbook", "tickets"]``, or with weights ``{"handbook": 2, "tickets": 1}``. One that
        fails is named in the response's ``knowledge_bases``.
        """
        return self.api.search.search(
            SearchRequest(
                knowledge_bases=targets(kbs),
                query=query,
                filter=filter,
                vector=list(vector),
                neighbours=neighbours,
                context_bytes=context_bytes,
                language=language,
                min_revision=min_revision,
                as_of_revision=as_of_revision,
                generation=generation,
                as_you_type=as_you_type,
                allow_stale=allow_stale,
                explain=explain,
                trial=trial,
                retrieval=settings(
                    retrieval,
                    top_n=top_n or None,
                    max_per_document=max_per_document,
                    recency_weight=recency_weight,
                    popularity_field=popularity_field,
                    group_by=group_by,
                ),
                page_size=page_size,
                page_token=page_token,
                count_total=count_total,
                sort=[sort] if isinstance(sort, str) else list(sort),
                facets=facet_requests(facets),
                offset=offset,
                matching=matching,
                fields=[fields] if isinstance(fields, str) else list(fields),
                as_user=end_user(as_user, as_groups),
            )
        )

    def create_kb(
        self, id: str, *, display_name: str = "", description: str = "", model: str = "", exist_ok: bool = False
    ) -> KnowledgeBase:
        """Creates a knowledge base. With ``exist_ok``, an existing one is returned instead of an error.

        ``model`` is the embedding model, or ``external:NAME/DIMENSIONS`` for your own vectors.
        """
        request = CreateKnowledgeBaseRequest(knowledge_base_id=id, display_name=display_name, description=description)
        if model:
            request.config = Config(embedding=EmbeddingConfig(model=model))
        try:
            self.api.knowledge_base.create_knowledge_base(request)
        except AlreadyExists:
            if not exist_ok:
                raise
        return self.kb(id)

    def delete_kb(self, id: str) -> None:
        """Deletes a knowledge base and all its contents."""
        self.api.knowledge_base.delete_knowledge_base(DeleteKnowledgeBaseRequest(name=id))

    def kbs(self) -> Iterator[KnowledgeBase]:
        """Lists the knowledge bases that the caller can view, ordered by name."""
        request = ListKnowledgeBasesRequest()
        while True:
            page = self.api.knowledge_base.list_knowledge_bases(request)
            for kb in page.knowledge_bases:
                yield self.kb(kb.name)
            request.page_token = page.next_page_token
            if not request.page_token:
                return

    def scoped_token(
        self,
        *kbs: str,
        user: str = "",
        groups: Sequence[str] = (),
        filter: str = "",
        origins: Sequence[str] = (),
        calls_per_minute: int = 0,
        research: bool = False,
        allow_instructions: bool = False,
        ttl: datetime.timedelta | None = None,
    ) -> str:
        """Creates a short-lived token for one end user, which is safe to send to a browser.

        The token can search the knowledge bases ``kbs``, ask, give feedback and open the documents that
        it finds. By default it lasts 10 minutes and allows 120 calls per minute, and no research mode.
        """
        if isinstance(groups, str) or isinstance(origins, str):
            raise TypeError("groups and origins must be lists of strings")
        scope = TokenScope(
            knowledge_bases=list(kbs),
            user=user,
            groups=list(groups),
            filter=filter,
            allowed_origins=list(origins),
            calls_per_minute=calls_per_minute,
            research=research,
            allow_instructions=allow_instructions,
        )
        created = self.api.access.create_scoped_token(CreateScopedTokenRequest(scope=scope, ttl=ttl))
        return created.token

    def create_tenant(self, id: str, *, display_name: str = "", tier: str = "") -> str:
        """Creates a tenant and returns its first admin API key. Requires an operator token."""
        request = CreateTenantRequest(tenant_id=id, display_name=display_name, tier=tier, create_admin_key=True)
        created = self.api.tenant_admin.create_tenant(request)
        return created.admin_key_secret

    def close(self) -> None:
        """Closes the connections to the server."""
        self._connection.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self.close()

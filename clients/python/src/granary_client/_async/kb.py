"""A knowledge base."""

from __future__ import annotations

import datetime
from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Mapping, Sequence
from contextlib import aclosing

import anyio

from .. import _protocol as protocol
from .. import v1
from .._access import RULE_IGNORED, access_rule, end_user
from .._chunks import CHUNKS_TYPE, encode_chunks
from .._records import id_list
from .._search import Facets, facet_requests, settings
from .._sources import PART, Added, Item, Metadata, Source, batches, describe, items
from .._waiting import Waiting
from .._watched import HEARTBEAT, SILENCE, WatchedEvent, goes_on, hopeless
from ..errors import AddFailed, FailedPrecondition, GranaryError, Unimplemented
from .announce import announce
from .ask import AsyncAsking
from .body_limit import in_halves, upload_parts
from .each import each
from .images import AsyncImages
from .records import AsyncRecords
from .services import Services


class AsyncKnowledgeBase(AsyncAsking, AsyncImages, AsyncRecords):
    """A handle to a knowledge base."""

    def __init__(self, api: Services, id: str) -> None:
        self._api = api
        self.id = id.removeprefix("knowledgeBases/")
        """The knowledge base id, such as ``handbook``."""

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.id!r})"

    async def add(
        self,
        *sources: Source,
        wait: bool = False,
        name: str = "",
        metadata: Metadata | None = None,
        date: datetime.date | None = None,
        expires: datetime.date | datetime.timedelta | None = None,
        allow: Sequence[str] | None = None,
        deny: Sequence[str] = (),
        access: v1.AccessRule | None = None,
        concurrency: int = 4,
        at_once: int | None = None,  # the former name of concurrency
    ) -> list[Added]:
        """Adds files, folders, URLs and bytes.

        A document is identified by its file or URL: a changed file creates a new version, and an
        unchanged one is not processed again. Hidden and non-text files in folders are skipped.
        ``name`` sets the display name of a single source. ``concurrency`` limits parallel uploads.
        ``date`` is the documents' own date, for ranking by recency.
        ``allow`` and ``deny`` take principals such as ``user:u17`` and ``group:ops``. Use ``access``
        instead for a named rule or several allow lists.

        Returns when the documents are durably queued or, with ``wait``, processed. One failure does
        not stop the other documents, and ``AddFailed`` is raised at the end. A single document
        raises its own error.
        """
        rule = access_rule(allow, deny, access)
        what = [item for source in sources for item in items(source, name)]
        begin = await self._position() if wait else ""
        added: dict[str, Added] = {}
        failures: dict[str, Exception] = {}
        fatal: list[Exception] = []

        def spec_of(item: Item) -> v1.DocumentSpec:
            spec = v1.DocumentSpec(
                knowledge_base=self.id, document_id=item.id, display_name=item.name[-1024:], origin=item.origin, access=rule
            )
            describe(spec, metadata or {}, expires, date)
            return spec

        # What a batch does not add is sent by itself. That gives each file its own error, and works with earlier releases.
        async def together(batch: list[Item]) -> bool:
            try:
                added.update(await self._add_batch([(item, spec_of(item)) for item in batch]))
            except (GranaryError, OSError) as error:
                return not isinstance(error, Unimplemented) and not hopeless(error)
            return True

        async def one(item: Item) -> bool:
            try:
                added[item.source] = await self._add(item, spec_of(item))
            except (GranaryError, OSError) as error:
                if hopeless(error):
                    fatal.append(error)
                    return False
                failures[item.source] = error
            return True

        concurrency = concurrency if at_once is None else at_once
        await announce(self._api, self.id, what)
        await each(batches(what), together, concurrency)
        await each([item for item in what if item.source not in added], one, concurrency)
        if fatal:
            raise fatal[0]
        if wait:
            failures.update(await self._processed(added, begin))
        if len(what) == 1 and what[0].source in failures:
            raise failures[what[0].source]
        done = [added[item.source] for item in what if item.source in added and item.source not in failures]
        if failures:
            raise AddFailed(done, failures)
        return done

    async def add_text(
        self,
        text: str,
        *,
        id: str = "",
        name: str = "",
        wait: bool = False,
        metadata: Metadata | None = None,
        date: datetime.date | None = None,
        expires: datetime.date | datetime.timedelta | None = None,
        allow: Sequence[str] | None = None,
        deny: Sequence[str] = (),
        access: v1.AccessRule | None = None,
    ) -> Added:
        """Adds a text document. Reusing an ``id`` creates a new version of that document."""
        spec = v1.DocumentSpec(knowledge_base=self.id, document_id=id, display_name=name or id or "text.txt")
        spec.access = access_rule(allow, deny, access)
        describe(spec, metadata or {}, expires, date)
        return await self._add_content(text.encode(), spec, wait=wait)

    async def add_chunks(
        self,
        chunks: Iterable[str | v1.SourceChunk],
        *,
        id: str = "",
        name: str = "",
        title: str = "",
        wait: bool = False,
        metadata: Metadata | None = None,
        date: datetime.date | None = None,
        expires: datetime.date | datetime.timedelta | None = None,
        allow: Sequence[str] | None = None,
        deny: Sequence[str] = (),
        access: v1.AccessRule | None = None,
    ) -> Added:
        """Adds a document that you have parsed and chunked yourself. The other arguments work as in ``add_text``."""
        spec = v1.DocumentSpec(knowledge_base=self.id, document_id=id, display_name=name or id or title, media_type=CHUNKS_TYPE)
        spec.access = access_rule(allow, deny, access)
        describe(spec, metadata or {}, expires, date)
        return await self._add_content(encode_chunks(chunks, title), spec, wait=wait)

    async def _add_content(self, data: bytes, spec: v1.DocumentSpec, *, wait: bool) -> Added:
        begin = await self._position() if wait else ""
        added = await self._add(Item(name=spec.display_name, data=data), spec)
        if wait:
            for error in (await self._processed({added.source: added}, begin)).values():
                raise error
        return added

    async def _add_batch(self, files: list[tuple[Item, v1.DocumentSpec]]) -> dict[str, Added]:
        """Uploads small files in one call, and returns those that were accepted."""
        uploads = []
        for item, spec in files:
            with item.open() as file:
                uploads.append(v1.DocumentUpload(spec=spec, data=file.read()))

        async def send(part: list[v1.DocumentUpload]) -> list[v1.UploadResult]:
            request = v1.BatchUploadDocumentsRequest(parent=self.id, uploads=part)
            return (await self._api.document.batch_upload_documents(request, timeout=60)).results

        results = await in_halves(uploads, send)
        return {
            item.source: Added(item.source, result.document, result.duplicate, result.updated)
            for (item, _), result in zip(files, results, strict=False)
            if result.document
        }

    async def _add(self, item: Item, spec: v1.DocumentSpec) -> Added:
        answer = await self._create(item, spec)
        assert answer.document
        if spec.access is not None and answer.document.access is None:
            raise GranaryError(RULE_IGNORED)
        return Added(item.source, answer.document, answer.duplicate, answer.updated)

    async def _create(self, item: Item, spec: v1.DocumentSpec) -> v1.CreateDocumentResponse:
        """Creates a document in one request, or in parts if it is large or a proxy rejects that request."""
        create = self._api.document.create_document
        if item.url:
            return await create(v1.CreateDocumentRequest(spec=spec, url=item.url))

        with item.open() as file:
            start = file.read(PART)
            if len(start) < PART:
                try:
                    return await create(v1.CreateDocumentRequest(spec=spec, data=start))
                except GranaryError as error:
                    if error.reason != protocol.PROXY_BODY_LIMIT:
                        raise
            token = await upload_parts(self._api, start, file)
        return await create(v1.CreateDocumentRequest(spec=spec, upload_token=token))

    async def _position(self) -> str:
        """Returns a resume token for the current end of the event stream."""
        async with aclosing(self._messages(v1.WatchEventsRequest(knowledge_base=self.id))) as messages:
            async for message in messages:
                return message.resume_token
        return ""

    async def _processed(self, added: dict[str, Added], begin: str) -> dict[str, Exception]:
        """Waits until the documents and the members of archives are processed, and returns the failures."""
        failures = await self._ended(added, begin)
        members: dict[str, Added] = {}
        for one in added.values():
            if one.document.state == v1.DocumentState.READY_EMPTY:
                async for member in self.members(one.document.name):
                    if member.archive == one.document.name and member.state != v1.DocumentState.DELETING:
                        members[member.name] = Added(f"{one.source}/{member.display_name}", member, False, False)
        return failures | await self._ended(members, begin)

    async def _ended(self, added: dict[str, Added], begin: str) -> dict[str, Exception]:
        waiting = Waiting(added)
        if waiting.left:
            async with aclosing(self.watch(resume_token=begin)) as events:
                async for event in events:
                    waiting.see(event)
                    if not waiting.left:
                        break
        return waiting.failures

    async def wait_final(self) -> None:
        """Waits until a local model has replaced the interim vectors of all processed documents.

        Call it after ``add(wait=True)`` and before evaluating search. Raises ``FailedPrecondition`` if the
        server lacks the model.
        """
        pause = 0.25
        while True:
            found = (await self._api.knowledge_base.get_knowledge_base(v1.GetKnowledgeBaseRequest(name=self.id))).knowledge_base
            assert found
            serving = next((g for g in found.generations if g.interim_count), None)
            if serving is None:
                return
            if serving.wait_reason == "MODEL_MISSING":
                message = f"The server lacks the model {serving.model}; pull it and restart the server."
                raise FailedPrecondition(message, reason=serving.wait_reason)
            await anyio.sleep(pause)
            pause = min(pause * 1.5, 15)

    async def search(
        self,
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
        matching: v1.Matching = v1.Matching.UNSPECIFIED,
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
        retrieval: v1.RetrievalConfig | None = None,
        as_user: str | None = None,
        as_groups: Sequence[str] = (),
    ) -> v1.SearchResponse:
        """Searches the knowledge base and returns the matching chunks, best first.

        Iterate over the response to get its hits. ``filter`` is an expression such as
        ``metadata.team = "search" AND page >= 3``. ``neighbours`` returns that many adjacent chunks on
        each side of a hit. ``as_of_revision`` runs a point-in-time search. ``retrieval`` overrides
        settings such as the mode: hybrid, semantic or keyword search. ``as_user`` and ``as_groups``
        return what that user would get, and need the permission to see all documents. An empty ``as_user``
        is an anonymous visitor. ``vector`` is the embedding of the query, for an external model.
        ``recency_weight``, from 0 to 1, favours newer documents. With ``page_size``, pass the response's
        ``next_page_token`` as ``page_token`` to get the next page.

        ``popularity_field`` ranks similar matches by a numeric field, and ``group_by`` returns one hit for each
        value of a field. An empty string turns the knowledge base's setting off.

        With ``context_bytes``, the response's ``context`` has up to that much text for an LLM: the hits and the
        text around them, in document order.

        ``count_total``, ``sort``, ``facets``, ``offset`` or ``matching`` requests a results page: one hit for each
        matching document, with the response's ``total`` and ``facets``. The query may then be empty. ``sort`` is
        such as ``"metadata.price desc"``. A facet is a field, or a ``v1.FacetRequest`` with ranges or selected values.

        ``fields`` returns only these fields of each hit, such as ``["title", "metadata.price"]``, which is faster.

        ``as_you_type`` completes the last word, for a search box. ``generation`` searches another index
        version. ``allow_stale`` accepts results that may miss recent changes. ``explain`` adds the query plan,
        and ``trial`` keeps the search out of the analytics.
        """
        return await self._api.search.search(
            v1.SearchRequest(
                knowledge_base=self.id,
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

    async def suggest(
        self, typed: str, *, limit: int = 0, filter: str = "", as_user: str | None = None, as_groups: Sequence[str] = ()
    ) -> list[v1.Suggestion]:
        """Completes what a user is typing from titles, names and headings. The default ``limit`` is 8."""
        request = v1.SuggestRequest(
            knowledge_base=self.id, query=typed, limit=limit, filter=filter, as_user=end_user(as_user, as_groups)
        )
        return (await self._api.search.suggest(request)).suggestions

    async def facets(
        self,
        *fields: str,
        filter: str = "",
        query: str = "",
        vector: Sequence[float] = (),
        max_values: int = 0,
        value_prefix: str = "",
        as_user: str | None = None,
        as_groups: Sequence[str] = (),
    ) -> v1.ListFacetsResponse:
        """Counts documents by fields such as ``type``, ``language`` and ``metadata.team``.

        Without fields, it lists the keys and values that exist. With a ``query``, it counts only the
        documents that match it.
        """
        return await self._api.search.list_facets(
            v1.ListFacetsRequest(
                knowledge_base=self.id,
                fields=list(fields),
                filter=filter,
                query=query,
                vector=list(vector),
                max_values=max_values,
                value_prefix=value_prefix,
                as_user=end_user(as_user, as_groups),
            )
        )

    async def watch(self, *, resume_token: str = "", from_start: bool = False) -> AsyncGenerator[WatchedEvent, None]:
        """Streams the events of the knowledge base, in order and without gaps.

        The stream starts now, at the first event with ``from_start``, or after the event that had
        ``resume_token``. It reconnects automatically.
        """
        request = v1.WatchEventsRequest(knowledge_base=self.id, resume_token=resume_token, from_start=from_start)
        async with aclosing(self._messages(request)) as messages:
            async for message in messages:
                if message.event:
                    yield WatchedEvent(**vars(message.event), resume_token=message.resume_token)

    async def _messages(self, request: v1.WatchEventsRequest) -> AsyncGenerator[v1.WatchEventsResponse, None]:
        request.heartbeat = HEARTBEAT
        failures = 0
        met = False
        while True:
            pause = None
            try:
                async with aclosing(self._api.event.watch_events(request, silence=SILENCE)) as stream:
                    async for message in stream:
                        met, failures = True, 0
                        request.resume_token, request.from_start = message.resume_token, False
                        yield message
            except GranaryError as error:
                if not goes_on(error, met):
                    raise
                pause = protocol.pause_after(error, failures)
            await anyio.sleep(protocol.backoff(failures) if pause is None else pause)
            failures += 1

    async def documents(
        self, *, states: list[v1.DocumentState] | None = None, filter: str = "", order_by: str = ""
    ) -> AsyncIterator[v1.Document]:
        """Lists the documents that match a filter, in order of creation or by a field such as ``metadata.year desc``."""
        request = v1.ListDocumentsRequest(parent=self.id, states=states or [], filter=filter, order_by=order_by, page_size=200)
        async for document in self._list(request):
            yield document

    async def members(self, archive: str) -> AsyncIterator[v1.Document]:
        """Lists the documents that were extracted from a ZIP or tar archive, given by id or resource name."""
        prefix = f"granary-archive://{archive.rpartition('/')[2]}/"
        async for document in self._list(v1.ListDocumentsRequest(parent=self.id, origin_prefix=prefix, page_size=1000)):
            yield document

    async def _list(self, request: v1.ListDocumentsRequest) -> AsyncIterator[v1.Document]:
        while True:
            page = await self._api.document.list_documents(request)
            for document in page.documents:
                yield document
            request.page_token = page.next_page_token
            if not request.page_token:
                return

    async def document(self, id: str) -> v1.Document:
        """Returns a document by id or resource name."""
        answer = await self._api.document.get_document(v1.GetDocumentRequest(name=self._name(id)))
        assert answer.document
        return answer.document

    async def set_access(
        self, id: str, *, allow: Sequence[str] | None = None, deny: Sequence[str] = (), access: v1.AccessRule | None = None
    ) -> v1.Document:
        """Replaces the access rule of a document. Without arguments, it removes the rule."""
        document = v1.Document(name=self._name(id), access=access_rule(allow, deny, access))
        answer = await self._api.document.update_document(v1.UpdateDocumentRequest(document=document, update_mask=["access"]))
        assert answer.document
        return answer.document

    async def explain_access(self, id: str, user: str, groups: Sequence[str] = ()) -> v1.ExplainAccessResponse:
        """Explains why a user can or cannot see a document. It requires the admin role."""
        return await self._api.access_rule.explain_access(
            v1.ExplainAccessRequest(document=self._name(id), as_user=end_user(user, groups))
        )

    async def create_connector(
        self,
        id: str,
        type: str,
        settings: Mapping[str, str],
        *,
        include: Sequence[str] = (),
        exclude: Sequence[str] = (),
        every: datetime.timedelta | None = None,
        allow: Sequence[str] | None = None,
        deny: Sequence[str] = (),
        access: v1.AccessRule | None = None,
    ) -> v1.Connector:
        """Tests the connection to a source and adds a connector for it. It requires the admin role.

        ``allow``, ``deny`` and ``access`` restrict all its documents, in addition to their permissions in the source.
        """
        if isinstance(include, str) or isinstance(exclude, str):
            raise TypeError("include and exclude take a list of patterns")
        connector = v1.Connector(type=type, settings=dict(settings), include=list(include), exclude=list(exclude), interval=every)

        connector.access = access_rule(allow, deny, access)
        if connector.access is not None:
            types = await self._api.connector.list_connector_types(v1.ListConnectorTypesRequest())
            if not types.supports_access_rules:
                raise GranaryError("the server does not support access rules for connectors; upgrade it")

        request = v1.CreateConnectorRequest(parent=self.id, connector_id=id, connector=connector)
        answer = await self._api.connector.create_connector(request)
        assert answer.connector
        return answer.connector

    async def run_connector(self, id: str, *, force: bool = False) -> v1.ConnectorRun:
        """Syncs a connector, and returns the run once it has ended. Check its ``error`` and ``failed_count``.

        Its documents may still be processing. ``force`` confirms the deletion of most documents.
        """
        name = f"knowledgeBases/{self.id}/connectors/{id}"
        run = (await self._api.connector.run_connector(v1.RunConnectorRequest(name=name, force=force))).run
        while run and not run.end_time:
            await anyio.sleep(0.5)
            history = await self._api.connector.list_connector_runs(v1.ListConnectorRunsRequest(parent=name))
            run = {r.number: r for r in history.runs}.get(run.number)
        if not run:
            raise GranaryError(f"the run is no longer in the history of {name}")
        return run

    async def text(self, id: str) -> str:
        """Returns the extracted text of a document."""
        request = v1.GetDocumentTextRequest(name=self._name(id), max_bytes=1 << 20)
        parts = []
        while True:
            part = await self._api.document.get_document_text(request)
            parts.append(part.text)
            request.offset = part.offset + len(part.text.encode())
            if not part.text or request.offset >= part.total_bytes:
                return "".join(parts)

    async def markdown(self, id: str) -> str:
        """Returns the extracted text of a document as Markdown, with headings, lists and tables."""
        request = v1.GetDocumentTextRequest(name=self._name(id), max_bytes=1 << 20, format=v1.TextFormat.MARKDOWN)
        parts = []
        while True:
            part = await self._api.document.get_document_text(request)
            if part.format != request.format:
                raise GranaryError("the server does not support Markdown; upgrade it")
            if request.offset and part.version != request.version:
                raise GranaryError("the document changed while it was being read; try again")
            parts.append(part.text)
            request.offset, request.version = part.next_offset, part.version
            if not part.next_offset:
                return "".join(parts)

    async def remove(self, *ids: str | int | Iterable[str | int]) -> None:
        """Deletes documents by id or resource name, given one by one or as a list. Missing documents are ignored."""
        flat = id_list(ids)
        for at in range(0, len(flat), 1000):
            names = [self._name(one) for one in flat[at : at + 1000]]
            await self._api.document.batch_delete_documents(v1.BatchDeleteDocumentsRequest(parent=self.id, names=names))

    def _name(self, id: str) -> str:
        return id if id.startswith("knowledgeBases/") else f"knowledgeBases/{self.id}/documents/{id}"

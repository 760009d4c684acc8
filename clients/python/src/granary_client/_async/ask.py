"""Answers with citations (RAG)."""

from __future__ import annotations

import itertools
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing

import anyio

from .. import _protocol as protocol
from .. import v1
from .._access import end_user
from .._answer import SILENCE, Answer, Attachments, History, Statement, extend, files, turns
from .._search import KnowledgeBases, settings, targets
from ..errors import GranaryError, Unavailable
from .services import Services


class AsyncAnswerStream:
    """An answer that is being written. Iterating sends the question and yields each statement."""

    def __init__(self, api: Services, request: v1.AskRequest) -> None:
        self.answer = Answer(request.question, attachments=[a for a in request.attachments if not a.best_effort])
        """What has arrived so far."""
        self._statements = _receive(api, request, self.answer)

    def __aiter__(self) -> AsyncGenerator[Statement, None]:
        return self._statements

    async def __aenter__(self) -> AsyncAnswerStream:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._statements.aclose()  # cancels an unfinished answer


async def _receive(api: Services, request: v1.AskRequest, answer: Answer) -> AsyncGenerator[Statement, None]:
    """Fills in the answer. Errors that the server calls transient are retried until the hits have arrived."""
    left, begun = protocol.BUDGET, False
    for failures in itertools.count():
        try:
            async with aclosing(api.ask.ask(request, silence=SILENCE)) as messages:
                async for message in messages:
                    begun = begun or message.found is not None or message.step is not None
                    if statement := extend(answer, message):
                        yield statement
            break
        except GranaryError as error:
            if request.repeat_found and not begun and "repeatFound" in error.message:
                request.repeat_found = False  # servers up to 0.7.0 reject the field
                continue
            pause = protocol.pause_after(error, failures)
            if begun or not error.reason or pause is None or pause > left:
                raise
        left -= pause
        await anyio.sleep(pause)
    if answer.end is None:
        raise Unavailable("the server closed the stream before the answer was complete")


class AsyncAsking:
    """The methods of a knowledge base that call the server's LLM."""

    _api: Services
    id: str

    async def ask(
        self,
        question: str,
        *,
        history: History = (),
        attachments: Attachments = (),
        also: KnowledgeBases = (),
        filter: str = "",
        vector: Sequence[float] = (),
        top_n: int | None = None,
        style: str = "",
        instructions: str = "",
        research: bool | None = None,
        max_tokens: int = 0,
        min_revision: int = 0,
        retrieval: v1.RetrievalConfig | None = None,
        as_user: str | None = None,
        as_groups: Sequence[str] = (),
    ) -> Answer:
        """Answers a question from the knowledge base, with citations, and waits for the whole answer.

        ``history`` makes the question a follow-up, and ``style`` sets the answer's length or tone.
        ``attachments`` are files that the LLM reads beside the knowledge base. The server does not store them.
        ``instructions`` replace those of the knowledge base's assistant.
        ``also`` adds other knowledge bases, as ids or as a mapping from ids to weights.
        ``research`` lets the LLM search and read in several steps; by default the knowledge base's setting decides.
        The other arguments are those of ``search``.
        """
        stream = self.ask_stream(
            question,
            history=history,
            attachments=attachments,
            also=also,
            filter=filter,
            vector=list(vector),
            top_n=top_n,
            style=style,
            instructions=instructions,
            research=research,
            max_tokens=max_tokens,
            min_revision=min_revision,
            retrieval=retrieval,
            as_user=as_user,
            as_groups=as_groups,
        )
        async with stream:
            async for _ in stream:
                pass
        return stream.answer

    def ask_stream(
        self,
        question: str,
        *,
        history: History = (),
        attachments: Attachments = (),
        also: KnowledgeBases = (),
        filter: str = "",
        vector: Sequence[float] = (),
        top_n: int | None = None,
        style: str = "",
        instructions: str = "",
        research: bool | None = None,
        max_tokens: int = 0,
        min_revision: int = 0,
        retrieval: v1.RetrievalConfig | None = None,
        as_user: str | None = None,
        as_groups: Sequence[str] = (),
    ) -> AsyncAnswerStream:
        """Like ``ask``, but yields each statement as soon as it is written. Leave its ``with`` block to cancel."""
        request = v1.AskRequest(
            knowledge_base="" if also else self.id,
            knowledge_bases=targets([self.id]) + targets(also) if also else [],
            question=question,
            history=turns(history),
            attachments=files(attachments, history),
            filter=filter,
            vector=list(vector),
            style=style,
            instructions=instructions,
            research=research,
            max_tokens=max_tokens,
            progress=True,  # keeps the stream alive while a slow model reads
            min_revision=min_revision,
            retrieval=settings(retrieval, top_n=top_n or None),
            as_user=end_user(as_user, as_groups),
            repeat_found=True,
        )
        return AsyncAnswerStream(self._api, request)

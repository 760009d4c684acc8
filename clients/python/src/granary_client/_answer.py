"""An LLM's answer and its statements."""

from __future__ import annotations

from collections.abc import Sequence
from copy import copy
from dataclasses import dataclass, field
from os import PathLike
from pathlib import Path

from . import v1

SILENCE = 600.0
"""Seconds to wait for the next message. The server reports progress while it waits for its LLM."""

_MAX_TURNS = 200


@dataclass
class Statement:
    """A sentence, table or code block of an answer."""

    text: str
    """Markdown, with its trailing white space."""
    sources: list[v1.Hit]
    """The hits that it cites. Without any, the statement may be a hallucination."""
    unsupported_figures: list[str] = field(default_factory=list)
    """Its numbers, dates and quotations that the sources do not support."""
    row_sources: dict[int, list[v1.Hit]] = field(default_factory=dict)
    """In a table, the hits that each row cites, by its line number in ``text``, starting at 1."""
    times: list[v1.TimeRange | None] = field(default_factory=list)
    """If it cites a recording: for each of ``sources``, the part of it to listen to."""


@dataclass
class Answer:
    """An LLM's answer to a question. Pass it in ``history`` to ask a follow-up."""

    question: str
    hits: list[v1.Hit] = field(default_factory=list, repr=False)
    """The passages that the LLM was given."""
    statements: list[Statement] = field(default_factory=list)
    end: v1.AnswerEnd | None = None
    """The outcome, truncation and token usage. None until the answer is complete."""
    steps: list[v1.ResearchStep] = field(default_factory=list)
    """The tool calls, with ``research=True``."""
    attachments: list[v1.Attachment] = field(default_factory=list, repr=False)
    """The files of the question, which follow-ups send again."""

    @property
    def text(self) -> str:
        """The answer in Markdown. It is empty if no answer was found, and ``end.message`` says why."""
        return "".join(statement.text for statement in self.statements)

    @property
    def sources(self) -> list[v1.Hit]:
        """The cited hits, in order of their first citation."""
        return list({id(hit): hit for statement in self.statements for hit in statement.sources}.values())


History = Sequence[Answer | v1.Turn | tuple[str, str]]
"""Earlier turns, oldest first: answers, or pairs of a question and its answer."""


def turns(history: History) -> list[v1.Turn]:
    """Converts the latest turns for a request."""
    pairs = ((turn.question, turn.text) if isinstance(turn, Answer) else turn for turn in history[-_MAX_TURNS:])
    return [pair if isinstance(pair, v1.Turn) else v1.Turn(question=pair[0], answer=pair[1]) for pair in pairs]


Attachments = Sequence[str | PathLike[str] | tuple[str, bytes] | v1.Attachment]
"""The files of a question: paths, pairs of a name and content, or messages."""


def files(attachments: Attachments, history: History) -> list[v1.Attachment]:
    """Returns the files of the earlier answers and of the question, for a request."""
    if isinstance(attachments, str):  # it would pass for a sequence of paths
        attachments = [attachments]

    answers = [turn for turn in history[-_MAX_TURNS:] if isinstance(turn, Answer)]
    earlier = [copy(file) for answer in answers for file in answer.attachments]
    for file in earlier:
        file.best_effort = True

    return earlier + [_attachment(file) for file in attachments]


def _attachment(file: object) -> v1.Attachment:
    match file:
        case v1.Attachment():
            return file
        case str() | PathLike():
            return v1.Attachment(name=Path(file).name, content=Path(file).read_bytes())
        case (str(name), bytes(content)):
            return v1.Attachment(name=name, content=content)
    raise TypeError("an attachment must be a path, a pair of a name and bytes, or a v1.Attachment")


def extend(answer: Answer, message: v1.AskResponse) -> Statement | None:
    """Adds a message of the stream to an answer, and returns its statement if it has one."""
    if message.step is not None:
        answer.steps.append(message.step)
    if message.found is not None:
        answer.hits += message.found.hits[len(answer.hits) :]  # a second search adds some
    if message.end is not None:
        answer.end = message.end
    if message.statement is None:
        return None
    sources = [answer.hits[c.hit - 1] for c in message.statement.citations]
    statement = Statement(message.statement.text, sources, message.statement.unsupported_figures)
    for citation, hit in zip(message.statement.citations, sources, strict=True):
        for row in citation.rows:
            statement.row_sources.setdefault(row, []).append(hit)
    if any(citation.time for citation in message.statement.citations):
        statement.times = [citation.time for citation in message.statement.citations]
    answer.statements.append(statement)
    return statement

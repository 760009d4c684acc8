"""Client for Granary, a retrieval server for RAG and search.

>>> from granary_client import Granary
>>> kb = Granary().kb("handbook")
>>> kb.search("how do I rotate the signing key?")[0].citation  # doctest: +SKIP
'keys.md › Signing keys'
"""

from . import errors, v1
from ._answer import Answer, Statement
from ._async.ask import AsyncAnswerStream
from ._async.client import AsyncGranary
from ._async.kb import AsyncKnowledgeBase
from ._records import record
from ._sources import Added
from ._sync.ask import AnswerStream
from ._sync.client import Granary
from ._sync.kb import KnowledgeBase
from ._watched import WatchedEvent
from .errors import GranaryError

__all__ = [
    "Added",
    "Answer",
    "AnswerStream",
    "AsyncAnswerStream",
    "AsyncGranary",
    "AsyncKnowledgeBase",
    "Granary",
    "GranaryError",
    "KnowledgeBase",
    "Statement",
    "WatchedEvent",
    "errors",
    "record",
    "v1",
]

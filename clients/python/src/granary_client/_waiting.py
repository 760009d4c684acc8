"""Tracks documents until their processing ends."""

from __future__ import annotations

from collections.abc import Mapping

from ._sources import Added
from .errors import ProcessingFailed
from .v1 import DocumentError, DocumentState, Event, ReaderState

_WELL = (DocumentState.READY, DocumentState.READY_EMPTY)
_ENDS = (*_WELL, DocumentState.FAILED, DocumentState.CANCELLED, DocumentState.DELETING)


class Waiting:
    """The documents that a caller is waiting for."""

    def __init__(self, added: Mapping[str, Added]) -> None:
        self.left = {one.document.name: one for one in added.values()}
        self.failures: dict[str, Exception] = {}
        for one in added.values():
            # Reprocessing an outdated document may take days, and the same source is searchable already.
            is_reprocessed = one.document.reader_state == ReaderState.REPROCESSING
            state = DocumentState.READY if is_reprocessed else one.document.state
            self._settle(one.document.name, one.document.version, state, one.document.error)

    def see(self, event: Event) -> None:
        """Updates the documents from an event."""
        self._settle(event.document, event.version, event.state, event.error)

    def _settle(self, name: str, version: int, state: DocumentState, error: DocumentError | None) -> None:
        one = self.left.get(name)
        if one is None or version < one.document.version or state not in _ENDS:
            return
        del self.left[name]
        one.document.state, one.document.error = state, error
        if state not in _WELL:
            what = error or DocumentError(reason=state.name, message=f"the document is {state.name.lower()}")
            self.failures[one.source] = ProcessingFailed(what.message, reason=what.reason, metadata={"document": name})

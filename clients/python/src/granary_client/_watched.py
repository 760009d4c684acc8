"""Types and reconnection rules for the event stream."""

from __future__ import annotations

import datetime

from .errors import DeadlineExceeded, GranaryError, NotFound, PermissionDenied, ResourceExhausted, Unauthenticated, Unavailable
from .v1 import Event

HEARTBEAT = datetime.timedelta(seconds=15)
SILENCE = 45.0
"""The idle timeout: a connection that misses three heartbeats is considered dead."""


class WatchedEvent(Event):
    """An event with the token that resumes the stream after it."""

    resume_token: str = ""


def goes_on(error: GranaryError, met: bool) -> bool:
    """Reports whether to reconnect after this error. A server that never responded is not retried."""
    if isinstance(error, (Unavailable, DeadlineExceeded)):
        return met
    return isinstance(error, ResourceExhausted) and error.retry_after is not None


def hopeless(error: Exception) -> bool:
    """Reports whether this error would also fail every other write to the knowledge base."""
    if isinstance(error, NotFound):
        return error.reason == "KNOWLEDGE_BASE_NOT_FOUND"
    if isinstance(error, ResourceExhausted):
        return error.reason in ("API_CALL_LIMIT", "STORE_FULL")
    if isinstance(error, PermissionDenied):
        return error.reason != "ALL_DOCUMENTS_REQUIRED"  # an access rule has refused only this document
    return isinstance(error, (Unauthenticated, Unavailable))

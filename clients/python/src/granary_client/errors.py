"""Exceptions: one class per error code, each carrying the API's stable reason."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, ClassVar

if TYPE_CHECKING:
    from ._sources import Added


class GranaryError(Exception):
    """An error returned by the server, or a failure to reach it."""

    code: ClassVar[str] = "unknown"

    def __init__(
        self,
        message: str,
        *,
        reason: str = "",
        metadata: Mapping[str, str] | None = None,
        fields: Mapping[str, str] | None = None,
        retry_after: float | None = None,
        request_id: str = "",
    ) -> None:
        self.reason = reason or self.code.upper()
        """A stable, machine-readable reason, such as ``KNOWLEDGE_BASE_NOT_FOUND``."""
        self.message = message
        """A human-readable description."""
        self.metadata = dict(metadata or {})
        """Details of the error, such as the name of the missing resource."""
        self.fields = dict(fields or {})
        """Validation errors, keyed by request field."""
        self.retry_after = retry_after
        """Seconds to wait before retrying, if known."""
        self.request_id = request_id
        """The request id, for finding the call in the server's log."""
        super().__init__(f"{self.reason}: {message}")


class InvalidArgument(GranaryError):
    """The request is invalid."""

    code = "invalid_argument"


class FailedPrecondition(GranaryError):
    """The resource is not in a state that allows the operation."""

    code = "failed_precondition"


class Unauthenticated(GranaryError):
    """The token is missing, invalid or expired."""

    code = "unauthenticated"


class PermissionDenied(GranaryError):
    """The caller lacks the required permission."""

    code = "permission_denied"


class NotFound(GranaryError):
    """The resource does not exist, or the caller cannot view it."""

    code = "not_found"


class AlreadyExists(GranaryError):
    """The resource already exists."""

    code = "already_exists"


class ResourceExhausted(GranaryError):
    """A quota or rate limit was exceeded."""

    code = "resource_exhausted"


class Aborted(GranaryError):
    """The request conflicts with a concurrent change."""

    code = "aborted"


class Unavailable(GranaryError):
    """The server or one of its dependencies is unavailable."""

    code = "unavailable"


class DeadlineExceeded(GranaryError):
    """The call timed out. A write may still have been applied."""

    code = "deadline_exceeded"


class Unimplemented(GranaryError):
    """The server does not implement this method."""

    code = "unimplemented"


class Internal(GranaryError):
    """An internal server error. The server's log has the cause under the request id."""

    code = "internal"


KINDS: dict[str, type[GranaryError]] = {
    kind.code: kind
    for kind in (
        InvalidArgument,
        FailedPrecondition,
        Unauthenticated,
        PermissionDenied,
        NotFound,
        AlreadyExists,
        ResourceExhausted,
        Aborted,
        Unavailable,
        DeadlineExceeded,
        Unimplemented,
        Internal,
    )
}


class ProcessingFailed(GranaryError):
    """A document was added but its processing failed. The reason is that of the document's error."""

    code = "processing_failed"


class AddFailed(Exception):
    """Some sources could not be added or processed. The others succeeded."""

    def __init__(self, added: list[Added], failures: dict[str, Exception]) -> None:
        self.added = added
        """The documents that were added successfully."""
        self.failures = failures
        """The error of each failed source."""
        first = next(iter(failures))
        total = len(added) + len(failures)
        super().__init__(f"{len(failures)} of {total} sources failed; first error: {first}: {failures[first]}")

"""Smaller requests for a reverse proxy that rejects large ones."""

from __future__ import annotations

from collections.abc import Callable
from typing import IO, TypeVar

from .. import v1
from .._protocol import PROXY_BODY_LIMIT
from .._sources import PART
from ..errors import GranaryError
from .services import Services

T = TypeVar("T")
R = TypeVar("R")

_MIN_PART = 64 << 10
"""The API's minimum for all parts of an upload but the last."""


def in_halves(items: list[T], send: Callable[[list[T]], list[R]]) -> list[R]:
    """Sends items in one call, and returns its results. Whenever a proxy rejects a call, it sends both halves instead."""
    try:
        return send(items)
    except GranaryError as error:
        if error.reason != PROXY_BODY_LIMIT or len(items) < 2:
            raise

    half = len(items) // 2
    return in_halves(items[:half], send) + in_halves(items[half:], send)


def upload_parts(api: Services, start: bytes, rest: IO[bytes]) -> str:
    """Uploads ``start`` and the rest of a file in parts, smaller ones if a proxy rejects them. Returns the upload token."""
    token, size, unsent = "", PART, start
    rejection: GranaryError | None = None

    while unsent:
        try:
            answer = api.document.append_upload(v1.AppendUploadRequest(upload_token=token, data=unsent[:size]), timeout=60)
        except GranaryError as error:
            if rejection and error.reason == "UPLOAD_INVALID":  # the server limits the number of parts
                raise rejection from error
            if error.reason != PROXY_BODY_LIMIT or size <= _MIN_PART:
                raise
            size, rejection = size // 2, error
        else:
            token, unsent = answer.upload_token, unsent[size:] or rest.read(PART)
    return token

"""The parts of the Connect protocol that do no I/O."""

from __future__ import annotations

import base64
import json
import random
import struct
from collections.abc import Iterator, Mapping
from typing import Any

from .errors import KINDS, GranaryError, InvalidArgument, ResourceExhausted, Unavailable

END = 2
"""Flag of the last message of a stream."""

BUDGET = 30.0
"""The maximum total backoff of one call, in seconds."""

PROXY_BODY_LIMIT = "PROXY_BODY_LIMIT"
"""The reason of the error for a proxy's HTTP status 413. The server's RPCs never respond with that status."""


def frame(data: Mapping[str, Any]) -> bytes:
    """Encodes a message as a stream frame."""
    body = json.dumps(data).encode()
    return struct.pack(">BI", 0, len(body)) + body


class Frames:
    """Splits incoming bytes into stream frames."""

    def __init__(self) -> None:
        self._rest = b""

    def feed(self, part: bytes) -> Iterator[tuple[int, Any]]:
        """Yields the flags and JSON of each frame that this part completes."""
        self._rest += part
        while len(self._rest) >= 5:
            flags, size = struct.unpack_from(">BI", self._rest)
            if len(self._rest) < 5 + size:
                return
            body, self._rest = self._rest[5 : 5 + size], self._rest[5 + size :]
            yield flags, json.loads(body)


# Error codes for HTTP responses without an API error, which come from a proxy.
_BY_STATUS = {
    400: "internal",
    401: "unauthenticated",
    403: "permission_denied",
    404: "unimplemented",
    429: "unavailable",
    502: "unavailable",
    503: "unavailable",
    504: "unavailable",
}


def error_of_answer(status: int, body: bytes, headers: Mapping[str, str]) -> GranaryError:
    """Converts a failed HTTP response into an exception."""
    if status == 413:
        return InvalidArgument(
            "a proxy in front of the server rejected the request as too large (HTTP 413); "
            "raise its limit, which in nginx is client_max_body_size",
            reason=PROXY_BODY_LIMIT,
        )

    try:
        data = json.loads(body)
    except ValueError:
        data = None
    if not isinstance(data, dict) or "code" not in data:
        message = f"HTTP {status} without a Granary error; check the server URL and any proxy"
        data = {"code": _BY_STATUS.get(status, "unknown"), "message": message}
    return error_of(data, headers.get("x-request-id", ""))


def error_of(data: Mapping[str, Any], request_id: str) -> GranaryError:
    """Converts a Connect error in JSON into an exception."""
    told: dict[str, Any] = {"request_id": request_id}
    for detail in data.get("details", []):
        value = detail.get("value", "")
        fields = _decode(base64.b64decode(value + "=" * (-len(value) % 4)))
        if detail["type"] == "google.rpc.ErrorInfo":
            entries = [_decode(entry) for entry in fields.get(3, [])]
            told["reason"] = _text(fields, 1)
            told["metadata"] = {_text(entry, 1): _text(entry, 2) for entry in entries}
        elif detail["type"] == "google.rpc.BadRequest":
            wrong = [_decode(entry) for entry in fields.get(1, [])]
            told["fields"] = {_text(entry, 1): _text(entry, 2) for entry in wrong}
        elif detail["type"] == "google.rpc.RetryInfo":
            delay = _decode(fields.get(1, [b""])[0])
            told["retry_after"] = delay.get(1, [0])[0] + delay.get(2, [0])[0] / 1e9
    return KINDS.get(data["code"], GranaryError)(data.get("message", ""), **told)


def _text(fields: dict[int, list[Any]], number: int) -> str:
    text: bytes = fields.get(number, [b""])[-1]
    return text.decode()


def _decode(data: bytes) -> dict[int, list[Any]]:
    """Decodes the protobuf wire format by field number. Error details hold only varints and strings."""
    fields: dict[int, list[Any]] = {}
    at = 0

    def number() -> int:
        nonlocal at
        value = shift = 0
        while True:
            byte = data[at]
            at += 1
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value

    while at < len(data):
        key = number()
        value = number()  # of a text, its length
        is_text = key & 7 == 2
        fields.setdefault(key >> 3, []).append(data[at : at + value] if is_text else value)
        at += value if is_text else 0
    return fields


def pause_after(error: GranaryError, failures: int) -> float | None:
    """Returns the seconds to wait before a retry, or None if the error is not retryable.

    A rate limit is retried because it says when it resets. An exhausted quota is not.
    """
    if isinstance(error, ResourceExhausted):
        if error.retry_after is None and error.reason != "BUSY":
            return None
    elif not isinstance(error, Unavailable):
        return None
    return error.retry_after or backoff(failures)


def backoff(failures: int) -> float:
    """Exponential backoff with jitter, from 0.2 to 5 seconds."""
    return min(5.0, 0.2 * 2 ** min(failures, 10)) * random.uniform(0.5, 1)

"""The HTTP transport."""

from __future__ import annotations

import os
import re
import uuid
from collections.abc import Generator, Iterable, Iterator, Callable
from contextlib import closing
from typing import TypeVar

import time
import httpx

from .. import _protocol as protocol
from .._message import Message
from .._warnings import log_warnings
from ..errors import DeadlineExceeded, GranaryError, ResourceExhausted, Unavailable

M = TypeVar("M", bound=Message)

_CONNECT = 5.0

# The streams that a refusal leaves without effect, and that no caller repeats by itself.
_TRANSFERS = re.compile(r"ArchiveService/|/ExportAudit$|/Download")
# A server refuses an import before it reads it, so this only has to exceed what the network buffers.
_MAX_REPLAY_BYTES = 32 << 20


class _Replay:
    """The frames of a request stream, which can be read again unless too many have been sent."""

    def __init__(self, requests: Iterable[Message], limit: int) -> None:
        self._rest = requests.__iter__()
        self._sent: list[bytes] = []
        self._room = limit

    @property
    def is_complete(self) -> bool:
        return self._room >= 0

    def __iter__(self) -> Iterator[bytes]:
        for frame in self._sent:
            yield frame

        for request in self._rest:
            frame = protocol.frame(request.to_json())
            self._sent.append(frame)
            self._room -= len(frame)
            if not self.is_complete:
                self._sent.clear()
            yield frame


class Connection:
    """Sends requests and retries transient failures."""

    def __init__(
        self, server: str | None, token: str | Callable[[], str] | None, timeout: float, http: httpx.Client | None
    ) -> None:
        self._server = (server or os.environ.get("GRANARY_SERVER") or "http://127.0.0.1:8080").rstrip("/")
        self._token = token or os.environ.get("GRANARY_TOKEN", "")
        self._timeout = timeout
        self._http = http or httpx.Client()
        self._owned = http is None
        self._reached = False

    def close(self) -> None:
        """Closes the HTTP client, unless the caller supplied it."""
        if self._owned:
            self._http.close()

    def call(self, method: str, request: Message, answer: type[M], timeout: float | None = None) -> M:
        """Makes a unary call.

        All attempts carry the same idempotency key, so every call is safe to retry.
        """
        key = getattr(request, "request_id", "") or uuid.uuid4().hex
        left = protocol.BUDGET
        failures = 0
        while True:
            try:
                return self._try(method, request, answer, timeout or self._timeout, key)
            except GranaryError as error:
                pause = protocol.pause_after(error, failures)
                # A server that has never responded is probably misconfigured, not restarting.
                if pause is None or pause > left or not self._reached:
                    raise
            left -= pause
            failures += 1
            time.sleep(pause)

    def _try(self, method: str, request: Message, answer: type[M], timeout: float, key: str) -> M:
        headers = self._headers("application/json", timeout)
        headers["Idempotency-Key"] = key
        try:
            # The server ends the call in time, and says so itself.
            limits = httpx.Timeout(timeout + 5, connect=_CONNECT)
            response = self._http.post(
                f"{self._server}/{method}", json=request.to_json(), headers=headers, timeout=limits, follow_redirects=False
            )
        except httpx.TransportError as error:
            raise self._lost(error) from error
        self._reached = True
        if response.status_code != 200:
            raise protocol.error_of_answer(response.status_code, response.content, response.headers)
        log_warnings(response.headers)
        return answer.from_json(response.json())

    def send(self, method: str, requests: Iterable[Message], answer: type[M], timeout: float | None) -> M:
        """Makes a client-streaming call. Only an import of an archive is retried."""
        frames = _Replay(requests, _MAX_REPLAY_BYTES if _TRANSFERS.search(method) else 0)
        found = None
        for message in self._stream(method, frames, answer, timeout, timeout):
            found = message
        if found is None:
            raise Unavailable("the server closed the stream without a response")
        return found

    def receive(self, method: str, request: Message, answer: type[M], silence: float | None) -> Generator[M, None]:
        """Makes a server-streaming call. ``silence`` is the idle timeout in seconds."""
        return self._stream(method, protocol.frame(request.to_json()), answer, None, silence)

    def _stream(
        self, method: str, body: bytes | _Replay, answer: type[M], timeout: float | None, silence: float | None
    ) -> Generator[M, None]:
        """Repeats a transfer that the server refuses as busy or rate-limited before its first response."""
        may_retry = _TRANSFERS.search(method) is not None
        left = protocol.BUDGET
        failures = 0
        while True:
            try:
                with closing(self._try_stream(method, body, answer, timeout, silence)) as messages:
                    for message in messages:
                        may_retry = False
                        yield message
                return
            except ResourceExhausted as error:
                pause = protocol.pause_after(error, failures)
                has_request = isinstance(body, bytes) or body.is_complete
                if pause is None or pause > left or not may_retry or not has_request:
                    raise
            left -= pause
            failures += 1
            time.sleep(pause)

    def _try_stream(
        self, method: str, body: bytes | _Replay, answer: type[M], timeout: float | None, silence: float | None
    ) -> Generator[M, None]:
        headers = self._headers("application/connect+json", timeout)
        limits = httpx.Timeout(silence or 60, connect=_CONNECT)
        frames = protocol.Frames()
        try:
            with self._http.stream(
                "POST", f"{self._server}/{method}", content=body, headers=headers, timeout=limits, follow_redirects=False
            ) as response:
                self._reached = True
                if response.status_code != 200:
                    raise protocol.error_of_answer(response.status_code, response.read(), response.headers)
                log_warnings(response.headers)
                for part in response.iter_bytes():
                    for flags, data in frames.feed(part):
                        if not flags & protocol.END:
                            yield answer.from_json(data)
                        elif "error" in data:
                            raise protocol.error_of(data["error"], response.headers.get("x-request-id", ""))
                        else:
                            return
        except httpx.TransportError as error:
            raise self._lost(error) from error
        raise Unavailable("the connection closed before the response was complete")

    def _headers(self, kind: str, timeout: float | None) -> dict[str, str]:
        headers = {"Content-Type": kind, "Connect-Protocol-Version": "1", "User-Agent": "granary-client-python"}
        if timeout:
            headers["Connect-Timeout-Ms"] = str(int(timeout * 1000))
        token = self._token if isinstance(self._token, str) else self._token()
        if token:
            headers["Authorization"] = f"Bearer {token}"
        return headers

    def _lost(self, error: httpx.TransportError) -> GranaryError:
        what = str(error) or type(error).__name__
        if isinstance(error, httpx.ReadTimeout):
            return DeadlineExceeded(f"the request to {self._server} timed out")
        if isinstance(error, (httpx.ConnectError, httpx.ConnectTimeout)):
            return Unavailable(f"cannot reach {self._server}: {what}; check the server URL and that the server is running")
        self._reached = True
        return Unavailable(f"lost the connection to {self._server}: {what}")

import base64
import json
import struct
import unittest

import httpx

from granary_client import Granary, v1
from granary_client.errors import ResourceExhausted


def frame(flags: int, message: object) -> bytes:
    data = json.dumps(message).encode()
    return struct.pack(">BI", flags, len(data)) + data


def refusal(reason: bytes) -> bytes:
    info = base64.b64encode(bytes([10, len(reason)]) + reason).decode()
    return frame(2, {"error": {"code": "resource_exhausted", "details": [{"type": "google.rpc.ErrorInfo", "value": info}]}})


MESSAGE, END, BUSY = frame(0, {}), frame(2, {}), refusal(b"BUSY")


class Transfers(unittest.TestCase):
    """B6: a transfer starts again if a busy server refuses it."""

    def client(self, *responses: bytes) -> Granary:
        self.bodies: list[bytes] = []

        def respond(request: httpx.Request) -> httpx.Response:
            self.bodies.append(request.content)
            return httpx.Response(200, content=responses[len(self.bodies) - 1])

        return Granary("http://granary.invalid", http=httpx.Client(transport=httpx.MockTransport(respond)))

    def test_an_import_is_sent_again_whole(self) -> None:
        parts = (v1.ImportTenantRequest(data=data) for data in (b"one", b"two"))
        self.client(BUSY, MESSAGE + END).api.archive.import_tenant(parts)
        self.assertEqual(self.bodies[0], self.bodies[1])

    def test_an_export_is_repeated_only_if_it_is_busy_and_has_not_begun(self) -> None:
        request = v1.ExportTenantRequest()
        self.assertEqual(len(list(self.client(BUSY, MESSAGE + END).api.archive.export_tenant(request))), 1)

        for response in (MESSAGE + BUSY, refusal(b"STORAGE_LIMIT")):
            with self.assertRaises(ResourceExhausted):
                list(self.client(response).api.archive.export_tenant(request))

import hashlib
import os
import tempfile
import unittest
from pathlib import Path

from granary_client import Granary
from granary_client.errors import InvalidArgument

from .server import TOKEN


def padded(number: int, kilobytes: int) -> str:
    """Returns a large text that costs little to index."""
    return "".join(f"Line {number}.{line}{' ' * 10_000}" for line in range(kilobytes // 10)) + "."


class BodyLimit(unittest.TestCase):
    """O5: behind a proxy that rejects requests above 128 KiB."""

    def setUp(self) -> None:
        self.kb = Granary(os.environ["GRANARY_LIMITED"], TOKEN).create_kb("limited", exist_ok=True)

    def test_a_document_is_sent_in_smaller_parts(self) -> None:
        text = padded(0, 300)
        self.assertEqual(self.kb.add_text(text, id="large").document.sha256, hashlib.sha256(text.encode()).hexdigest())

    def test_batches_are_split(self) -> None:
        results = self.kb.upsert({"id": "" if i == 2 else f"r{i}", "text": padded(i, 30)} for i in range(9))
        self.assertEqual([bool(result.reason) for result in results], [i == 2 for i in range(9)])

        with tempfile.TemporaryDirectory() as folder:
            for i in range(9):
                Path(folder, f"{i}.txt").write_text(padded(10 + i, 30))
            added = self.kb.add(folder)
        self.assertEqual([one.document.display_name for one in added], [Path(one.source).name for one in added])
        self.assertEqual(len(added), 9)

    def test_what_cannot_be_split_names_the_proxy(self) -> None:
        with self.assertRaisesRegex(InvalidArgument, "PROXY_BODY_LIMIT: a proxy"):
            self.kb.upsert([{"id": "huge", "text": padded(0, 300)}])

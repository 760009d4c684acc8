"""Generates the synchronous client, `_sync`, from the asynchronous one, `_async`.

With `--check` it writes nothing, and fails if `_sync` is out of date.
"""

import re
import sys
from pathlib import Path

PACKAGE = Path(__file__).parent / "src" / "granary_client"
BY_HAND = {"each.py", "services.py"}  # the latter by `make generate`

WORDS = [
    ("AsyncGenerator", "Generator"),
    ("AsyncIter", "Iter"),
    ("AsyncClient", "Client"),
    ("Async(Granary|KnowledgeBase|Asking|Images|Records|AnswerStream)", r"\1"),
    ("async (def|for|with)", r"\1"),
    ("await ", ""),
    ("Awaitable, ", ""),
    (r"Awaitable\[(.*?\])\]", r"\1"),
    ("__a(enter|exit|iter)__", r"__\1__"),
    (r"\ba(closing|close|read|iter_bytes)\b", r"\1"),
    (r"\banyio\b", "time"),
    ("asynchronous client, for asyncio and trio. `unasync.py` generates `_sync` from it.", "synchronous client, generated."),
]


def main() -> int:
    """Writes or compares each file."""
    stale = []
    for source in sorted((PACKAGE / "_async").glob("*.py")):
        if source.name in BY_HAND:
            continue
        text = source.read_text("utf-8")
        for pattern, word in WORDS:
            text = re.sub(pattern, word, text)
        target = PACKAGE / "_sync" / source.name
        if not target.exists() or target.read_text("utf-8") != text:
            stale.append(target.name)
            if "--check" not in sys.argv:
                target.write_text(text, "utf-8")
    if stale and "--check" in sys.argv:
        print(f"unasync: {', '.join(stale)}: out of date; run python3 clients/python/unasync.py", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

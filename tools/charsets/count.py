#!/usr/bin/env python3
"""Computes the letter bigram and character frequencies for package charsetguess.

    count.py /usr/share/locale internal/pipeline/parse/charsetguess/letters.bin

It reads the message catalogs (*.mo) of a Debian system, and keeps only frequencies from them.
The output is a sequence of languages, each with these fields. Numbers are big-endian.

    2 bytes   its name
    1 byte    'P' if pairs of letters are counted, 'S' if single characters are
    2 bytes   n
    2n bytes  the characters, in ascending order
    costs     in quarters of a bit. 'S': one a character. 'P': (n+2)*(n+2), a row for each
              predecessor; the last two stand for any other letter and for the end of a word
"""

import collections
import gettext
import math
import pathlib
import re
import struct
import sys
import unicodedata

# A language's alphabet is the set of letters that it uses from the legacy charset designed for it.
ALPHABETS = {
    "cp1252": "en ca da de es fi fr is it nb nl pt sq sv",
    "cp1250": "cs hr hu pl ro sk sl",
    "cp1254": "tr",
    "cp1257": "et lt lv",
    "cp1251": "be bg mk ru sr uk",
    "cp1253": "el",
    "cp1255": "he",
    "cp1256": "ar fa",
    "cp874": "th",
}
LATIN = ("cp1252", "cp1250", "cp1254", "cp1257")

# For each CJK language: its locale folder, its charset, and the lead bytes of the characters that the national
# standard lists as common. Software messages alone have too few everyday words, such as food or family.
SIGNS = {
    "ja": ("ja", "euc_jp", [0xA1, 0xA4, 0xA5, *range(0xB0, 0xD0)]),
    "ko": ("ko", "euc_kr", [0xA1, *range(0xB0, 0xC9)]),
    "zh": ("zh_CN", "gb2312", [0xA1, 0xA3, *range(0xB0, 0xD8)]),
    "tw": ("zh_TW", "big5", [0xA1, *range(0xA4, 0xC6)]),
}

# The legacy charsets lack the letters on the left, so their users wrote those on the right instead.
SPELLING = str.maketrans("İșțȘȚی", "işţşţي")
WORD = re.compile(r"(?:[^\W\d_ªºµ]|[\u0591-\u05c7\u064b-\u0652\u0e31-\u0e4e])+")
PLACEHOLDER = re.compile(r"%[-\d$.l]*[a-zA-Z]|--?[a-z][-a-z]*|<[^>]*>|[_&]")


def messages(root, folder):
    """Yields the original and the translation of every message."""
    for path in sorted(pathlib.Path(root, folder, "LC_MESSAGES").glob("*.mo")):
        if path.name.startswith(("iso_639", "iso_3166_", "iso_3166-2")):
            continue  # thousands of foreign names
        try:
            with path.open("rb") as f:
                catalog = gettext.GNUTranslations(f)._catalog
        except (OSError, ValueError, IndexError):
            continue
        for original, translation in list(catalog.items())[:1500]:
            if isinstance(original, str) and original and original != translation:
                yield original, translation


def text_of(root, folder):
    pairs = messages(root, "de" if folder == "en" else folder)
    text = "\n".join(p[0] if folder == "en" else p[1] for p in pairs)
    return PLACEHOLDER.sub("", unicodedata.normalize("NFC", text))


def cost(probability):
    return min(255, round(-4 * math.log2(probability)))


def head(name, kind, characters):
    return name.encode() + kind + struct.pack(f">{len(characters) + 1}H", len(characters), *map(ord, characters))


def pairs_of(root, name, charset):
    words = collections.Counter(WORD.findall(text_of(root, name).translate(SPELLING).lower()))
    pairs, singles = collections.Counter(), collections.Counter()
    for word, count in words.items():
        if charset not in LATIN and re.search("[a-z]", word) or word.encode(charset, "ignore").decode(charset) != word:
            continue
        weight = count**0.6  # "file" and "error" are not as common in other texts
        for a, b in zip(" " + word, word + " "):
            pairs[a, b] += weight
            singles[b] += weight
    total = sum(singles.values())
    letters = {c for c, n in singles.items() if c != " " and n > total / 100_000}
    letters = sorted(letters | set("abcdefghijklmnopqrstuvwxyz" if charset in LATIN else ""))
    classes = [*letters, None, " "]
    alone = {c: singles[c] / total + 1e-5 for c in classes}
    costs = bytes(
        cost(0.97 * (pairs[a, b] + 30 * alone[b]) / (singles[a] + 30) + 0.03 * alone[b]) for a in classes for b in classes
    )
    return head(name, b"P", letters) + costs


def signs_of(root, name):
    folder, charset, leads = SIGNS[name]
    seen = collections.Counter(text_of(root, folder))
    seen = {c: n**0.85 for c, n in seen.items() if 0x7F < ord(c) < 0xFFFD}
    common = {bytes([a, b]).decode(charset, "ignore") for a in leads for b in range(0x40, 0xFF)}
    common = {c for c in common if len(c) == 1 and ord(c) > 0x7F}
    total, signs = sum(seen.values()), sorted(common | set(seen))
    costs = bytes(cost(0.85 * seen.get(c, 0) / total + 0.15 * (c in common) / len(common)) for c in signs)
    return head(name, b"S", signs) + costs


def main(root, target):
    parts = [pairs_of(root, name, charset) for charset, names in ALPHABETS.items() for name in names.split()]
    parts += [signs_of(root, name) for name in SIGNS]
    pathlib.Path(target).write_bytes(b"".join(parts))


if __name__ == "__main__":
    main(*sys.argv[1:])

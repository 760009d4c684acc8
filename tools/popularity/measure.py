"""Measures search as you type without and with a popularity field.

    granary kb create towns --model none
    granary doc import towns towns.jsonl --wait
    python3 tools/popularity/measure.py towns towns.jsonl population

Each line of the file is a record with an "id", a "name" and the field. GRANARY_SERVER names the server, and
GRANARY_TOKEN its credential, if it needs one.
"""

import collections
import json
import os
import re
import sys
import unicodedata
import urllib.request

POPULAR_RECORDS = 100
TYPED_KEYS = 3
SHOWN_HITS = 5
EXACT_NAMES = 400


def search(kb, query, field, as_you_type):
    """Returns the ids of the first hits."""
    body = {
        "knowledgeBase": kb,
        "query": query.lower(),
        "asYouType": as_you_type,
        "trial": True,
        "fields": ["title"],
        "retrieval": {"topN": SHOWN_HITS, "popularityField": field},
    }
    headers = {"Content-Type": "application/json"}
    if token := os.environ.get("GRANARY_TOKEN"):
        headers["Authorization"] = f"Bearer {token}"

    url = os.environ["GRANARY_SERVER"] + "/granary.v1.SearchService/Search"
    with urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode(), headers)) as response:
        return [hit["document"].rpartition("/")[2] for hit in json.load(response).get("hits", [])]


def plain(name):
    """Returns a name without case, accents and punctuation."""
    letters = (c for c in unicodedata.normalize("NFKD", name.casefold()) if not unicodedata.combining(c))
    return " ".join(re.findall(r"\w+", "".join(letters)))


def share_found(kb, records, field, *, keys=None, hits=1, as_you_type=True):
    found = [str(r["id"]) in search(kb, r["name"][:keys], field, as_you_type)[:hits] for r in records]
    return sum(found) / len(found)


def main(kb, path, field):
    with open(path, encoding="utf-8") as lines:
        records = sorted(map(json.loads, lines), key=lambda r: -r[field])
    popular = records[:POPULAR_RECORDS]

    names = collections.Counter(plain(r["name"]) for r in records)
    unique = [r for r in records if names[plain(r["name"])] == 1]
    count = min(EXACT_NAMES, len(unique))
    unique = [unique[i * len(unique) // count] for i in range(count)]

    # Only five of the titles that start with "The" can be shown.
    starts = collections.Counter(r["name"][:TYPED_KEYS].lower() for r in popular)
    possible = sum(min(n, SHOWN_HITS) for n in starts.values()) / len(popular)
    print(f"{kb}: {len(records)} records, of whose most popular at most {possible:.2f} can be shown")

    for by in "", field:
        print(
            f"{by or 'off'}: popular shown {share_found(kb, popular, by, keys=TYPED_KEYS, hits=SHOWN_HITS):.2f},",
            f"exact name first {share_found(kb, unique, by):.3f} while typing",
            f"and {share_found(kb, unique, by, as_you_type=False):.3f} in a plain search",
        )


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])

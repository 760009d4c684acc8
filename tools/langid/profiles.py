"""Extracts the Latin and Cyrillic trigram profiles from the source of whatlanggo, which does not export them.

    profiles.py "$(go list -m -f '{{.Dir}}' github.com/abadojack/whatlanggo)" > internal/pipeline/langid/profiles.json

The output maps a script to its languages by ISO 639-3 code, and a language to its trigrams by falling frequency.
"""

import json
import pathlib
import re
import sys

source = (pathlib.Path(sys.argv[1]) / "lang.go").read_text(encoding="utf-8")

scripts = []
for script in ("latin", "cyrillic"):
    table = re.search(rf"^var {script}Langs = \w+\{{\n(.*?)^\}}", source, re.S | re.M).group(1)

    languages = []
    for code, trigrams in re.findall(r"^\t(\w+): +\[\]string\{(.*)\},$", table, re.M):
        profile = json.dumps(json.loads(f"[{trigrams}]"), ensure_ascii=False, separators=(",", ":"))
        languages.append(f'"{code.lower()}":{profile}')
    scripts.append(f'"{script}":{{\n' + ",\n".join(languages) + "\n}")

sys.stdout.buffer.write(("{" + ",\n".join(scripts) + "}\n").encode())

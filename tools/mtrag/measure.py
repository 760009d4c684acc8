"""Measures which passages reach the LLM in conversations, on IBM's MTRAG benchmark.

    python3 tools/mtrag/measure.py CHECKOUT [tune|report]

CHECKOUT is a clone of github.com/IBM/mt-rag-benchmark. It needs the Python client, and a server with
an LLM in GRANARY_SERVER and GRANARY_TOKEN. Each domain becomes a knowledge base with the passages that
either set of questions cites, which is a small part of the benchmark's corpora.
"""

import json
import sys
from collections import defaultdict
from pathlib import Path
from statistics import mean
from tempfile import TemporaryDirectory
from typing import Any

from granary_client import Granary, errors, v1

DOMAINS = ("clapnq", "cloud", "fiqa", "govt")
Task = dict[str, Any]


def read(checkout: Path) -> dict[str, list[Task]]:
    """Returns the answerable tasks of both sets, with the text of their passages."""
    subset = json.loads((checkout / "mtrag-human/evaluations/reference_subset_with_human_evaluations.json").read_text("utf-8"))
    texts = {document["document_id"]: document["text"] for document in subset["documents"]}
    for task in subset["tasks"]:
        task["answerability"] = task["Answerability"]
        for passage in task["contexts"]:
            passage["text"] = texts[passage["document_id"]]
    with (checkout / "mtragun-human/generation_tasks/reference.jsonl").open(encoding="utf-8") as lines:
        sets = {"tune": subset["tasks"], "report": [json.loads(line) for line in lines]}
    return {
        name: [t for t in tasks if t["contexts"] and t["answerability"][0] in ("ANSWERABLE", "PARTIAL")]
        for name, tasks in sets.items()
    }


def load(granary: Granary, domain: str, tasks: list[Task]) -> None:
    """Creates the knowledge base of a domain, unless it exists."""
    try:
        kb = granary.create_kb(f"mtrag-{domain}")
    except errors.AlreadyExists:
        return
    passages = {passage["document_id"]: passage["text"] for task in tasks for passage in task["contexts"]}
    with TemporaryDirectory() as folder:
        for name, text in passages.items():
            Path(folder, f"{name}.txt").write_text(text, "utf-8")
        kb.add(folder, wait=True)
    print(f"{domain}: {len(passages)} passages", file=sys.stderr)


def recall(granary: Granary, domain: str, task: Task) -> float:
    """Returns the share of a task's passages that have a chunk among the hits. It is 0 if the LLM was not called."""
    *earlier, question = [message["text"] for message in task["input"]]
    history = [v1.Turn(question=q, answer=a) for q, a in zip(earlier[::2], earlier[1::2], strict=True)]
    request = v1.AskRequest(knowledge_base=f"mtrag-{domain}", question=question, history=history)
    first, *_, last = granary.api.ask.ask(request)
    if not (first.found and last.end and last.end.model):
        return 0
    found = {Path(hit.display_name).stem for hit in first.found.hits}
    return mean(passage["document_id"] in found for passage in task["contexts"])


def main(checkout: str, half: str = "report") -> None:
    """Prints the mean recall of first questions and of follow-ups."""
    sets, scores = read(Path(checkout)), defaultdict(list)
    with Granary() as granary:
        for domain in DOMAINS:
            load(granary, domain, [task for tasks in sets.values() for task in tasks if domain in task["Collection"]])
            for task in sets[half]:
                if domain in task["Collection"]:
                    scores["follow-ups" if len(task["input"]) > 1 else "first questions"].append(recall(granary, domain, task))
    for kind, values in sorted(scores.items()):
        print(f"{len(values)} {kind}: recall {mean(values):.3f}, any passage {mean(value > 0 for value in values):.3f}")


if __name__ == "__main__":
    main(*sys.argv[1:])

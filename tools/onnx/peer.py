"""Runs int8 models in ONNX Runtime on one thread, as the peer of BenchmarkAgainstONNXRuntime_P12.

Each line of standard input is a JSON object: Folder (of a published model with CLS pooling, or ""
for all-MiniLM-L6-v2), Tokens and Times. Each line of standard output answers one: Nanos of CPU time
for all runs, and the Vector.
"""

import functools
import json
import sys
import tempfile
import time
from pathlib import Path

import numpy as np
import onnxruntime
from graph import write_int8
from huggingface_hub import hf_hub_download

MINILM = "Xenova/all-MiniLM-L6-v2"
REVISION = "751bff37182d3f1213fa05d7196b954e230abad9"


@functools.cache
def session(folder: str) -> onnxruntime.InferenceSession:
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    with tempfile.TemporaryDirectory() as scratch:
        path = Path(scratch, "model.onnx")
        if folder:
            write_int8(Path(folder), path)
        else:
            path = Path(hf_hub_download(MINILM, "onnx/model_quantized.onnx", revision=REVISION))
        return onnxruntime.InferenceSession(path, options, providers=["CPUExecutionProvider"])


def main() -> None:
    onnxruntime.disable_telemetry_events()
    for line in sys.stdin:
        asked = json.loads(line)
        model, tokens = session(asked["Folder"]), np.array([asked["Tokens"]], dtype=np.int64)
        known = {"input_ids": tokens, "attention_mask": np.ones_like(tokens), "token_type_ids": np.zeros_like(tokens)}
        inputs = {entry.name: known[entry.name] for entry in model.get_inputs()}
        states = model.run(None, inputs)[0][0]  # warms the caches, too
        vector = states[0] if asked["Folder"] else states.mean(axis=0)
        before = time.thread_time_ns()
        for _ in range(asked["Times"]):
            model.run(None, inputs)
        nanos = time.thread_time_ns() - before
        print(json.dumps({"Nanos": nanos, "Vector": (vector / np.linalg.norm(vector)).tolist()}), flush=True)


if __name__ == "__main__":
    main()

"""Runs all-MiniLM-L6-v2 in ONNX Runtime on one thread, as the peer of BenchmarkBesideONNX.

Each line of standard input is a JSON object: Model (a file of the published ones), Tokens and
Times. Each line of standard output answers one: Nanos of processor time for all runs, and the Vector.
"""

import functools
import json
import sys
import time

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download

MODEL = "Xenova/all-MiniLM-L6-v2"
REVISION = "751bff37182d3f1213fa05d7196b954e230abad9"


@functools.cache
def session(name: str) -> onnxruntime.InferenceSession:
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    path = hf_hub_download(MODEL, f"onnx/{name}.onnx", revision=REVISION)
    return onnxruntime.InferenceSession(path, options, providers=["CPUExecutionProvider"])


def main() -> None:
    onnxruntime.disable_telemetry_events()
    for line in sys.stdin:
        asked = json.loads(line)
        model, tokens = session(asked["Model"]), np.array([asked["Tokens"]], dtype=np.int64)
        inputs = {"input_ids": tokens, "attention_mask": np.ones_like(tokens), "token_type_ids": np.zeros_like(tokens)}
        vector = model.run(None, inputs)[0][0].mean(axis=0)  # warms the caches, too
        before = time.thread_time_ns()
        for _ in range(asked["Times"]):
            model.run(None, inputs)
        nanos = time.thread_time_ns() - before
        print(json.dumps({"Nanos": nanos, "Vector": (vector / np.linalg.norm(vector)).tolist()}), flush=True)


if __name__ == "__main__":
    main()

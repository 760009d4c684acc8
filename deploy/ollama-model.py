"""Downloads a Llama model from Hugging Face, and keeps only its first layer.

Usage: ollama-model.py HuggingFaceTB/SmolLM2-135M-Instruct FOLDER

The long tests need a real tokenizer and context window, but no sensible answer. With all layers, a CPU takes
minutes for one full prompt.
"""

import json
import os
import pathlib
import re
import struct
import sys
import urllib.request


def download(model, name):
    hub = os.environ.get("HF_ENDPOINT", "https://huggingface.co")
    with urllib.request.urlopen(f"{hub}/{model}/resolve/main/{name}") as response:
        return response.read()


def first_layer(safetensors):
    (size,) = struct.unpack_from("<Q", safetensors)
    tensors, data = json.loads(safetensors[8 : 8 + size]), memoryview(safetensors)[8 + size :]

    kept, weights = {}, bytearray()
    for name, tensor in tensors.items():
        if name != "__metadata__" and not re.search(r"\.layers\.[1-9]", name):
            start, end = tensor["data_offsets"]
            kept[name] = {**tensor, "data_offsets": [len(weights), len(weights) + end - start]}
            weights += data[start:end]

    header = json.dumps(kept).encode()
    return struct.pack("<Q", len(header)) + header + weights


def main(model, folder):
    folder.mkdir(parents=True, exist_ok=True)
    for name in "tokenizer.json", "tokenizer_config.json":
        (folder / name).write_bytes(download(model, name))

    config = json.loads(download(model, "config.json"))
    (folder / "config.json").write_text(json.dumps({**config, "num_hidden_layers": 1}))
    (folder / "model.safetensors").write_bytes(first_layer(download(model, "model.safetensors")))


if __name__ == "__main__":
    main(sys.argv[1], pathlib.Path(sys.argv[2]))

"""Downloads a Whisper model from Hugging Face, and writes it in the file format of whisper.cpp.

Usage: whisper-model.py openai/whisper-tiny OUTPUT

The long tests use the result. The script needs only NumPy.
"""

import json
import os
import re
import struct
import sys
import urllib.request

import numpy as np

GGML_MAGIC = 0x67676D6C
F32, F16 = 0, 1

# The keys of config.json, in the order of whisper.cpp's hyperparameters.
HYPERPARAMETERS = [
    "vocab_size",
    "max_source_positions",
    "d_model",
    "encoder_attention_heads",
    "encoder_layers",
    "max_target_positions",
    "d_model",
    "decoder_attention_heads",
    "decoder_layers",
    "num_mel_bins",
]

# Rewrites from the tensor names of Transformers to those of whisper.cpp, applied in order.
RENAMES = [
    (r"^model\.", ""),
    (r"\.layers\.", ".blocks."),
    (r"embed_positions\.weight", "positional_embedding"),
    (r"embed_tokens", "token_embedding"),
    (r"^encoder\.layer_norm", "encoder.ln_post"),
    (r"^decoder\.layer_norm", "decoder.ln"),
    (r"final_layer_norm", "mlp_ln"),
    (r"_layer_norm", "_ln"),
    (r"self_attn", "attn"),
    (r"encoder_attn", "cross_attn"),
    (r"q_proj", "query"),
    (r"k_proj", "key"),
    (r"v_proj", "value"),
    (r"out_proj", "out"),
    (r"fc1", "mlp.0"),
    (r"fc2", "mlp.2"),
]


def download(model, name):
    hub = os.environ.get("HF_ENDPOINT", "https://huggingface.co")
    with urllib.request.urlopen(f"{hub}/{model}/resolve/main/{name}", timeout=300) as response:
        return response.read()


def integers(*values):
    return struct.pack(f"<{len(values)}i", *values)


def token_bytes(vocabulary):
    """Yields the bytes of each token. vocab.json spells unprintable bytes with the characters from U+0100 on."""
    printable = [b for b in range(256) if 33 <= b <= 126 or b >= 161 and b != 173]
    others = [b for b in range(256) if b not in printable]
    byte_of = {chr(b): b for b in printable} | {chr(256 + i): b for i, b in enumerate(others)}

    for token in sorted(vocabulary, key=vocabulary.get):
        yield bytes(byte_of[c] for c in token)


def tensors(safetensors):
    """Yields the name and the values of each tensor."""
    (header_size,) = struct.unpack_from("<Q", safetensors)
    header = json.loads(safetensors[8 : 8 + header_size])
    data = memoryview(safetensors)[8 + header_size :]

    for name, entry in header.items():
        if name.startswith("model."):
            start, end = entry["data_offsets"]
            dtype = {"F32": "<f4", "F16": "<f2"}[entry["dtype"]]
            yield name, np.frombuffer(data[start:end], dtype).reshape(entry["shape"])


def write_tensor(out, name, values):
    for pattern, replacement in RENAMES:
        name = re.sub(pattern, replacement, name)

    # Only weight matrices have half precision. The bias of a convolution is a column.
    is_half = values.ndim > 1 and name.endswith(".weight")
    if re.fullmatch(r"encoder\.conv\d\.bias", name):
        values = values.reshape(-1, 1)

    out.write(integers(values.ndim, len(name), F16 if is_half else F32, *reversed(values.shape)))
    out.write(name.encode())
    out.write(values.astype("<f2" if is_half else "<f4").tobytes())


def main(model, path):
    config = json.loads(download(model, "config.json"))
    filters = np.array(json.loads(download(model, "preprocessor_config.json"))["mel_filters"], "<f4")
    tokens = list(token_bytes(json.loads(download(model, "vocab.json"))))
    weights = download(model, "model.safetensors")

    with open(path + ".partial", "wb") as out:
        out.write(integers(GGML_MAGIC, *(config[key] for key in HYPERPARAMETERS), F16))
        out.write(integers(*filters.shape) + filters.tobytes())

        out.write(integers(len(tokens)))
        for token in tokens:
            out.write(integers(len(token)) + token)

        for name, values in tensors(weights):
            write_tensor(out, name, values)

    os.replace(path + ".partial", path)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])

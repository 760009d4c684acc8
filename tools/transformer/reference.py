"""Writes what the reference implementation computes, for the tests of internal/pipeline/transformer.

    python reference.py tiny               the tiny models, without weights, and their outputs
    python reference.py published CACHE    the outputs of the published models in Granary's cache

The weights of the tiny models are pseudo-random numbers that package transformertest computes too.
"""

import io
import json
import sys
import tempfile
import zlib
from pathlib import Path
from typing import Any

import numpy as np
import sentencepiece
import torch
import transformers
from sentencepiece import sentencepiece_model_pb2
from tokenizers import AddedToken, Regex, Tokenizer, models, normalizers, pre_tokenizers, processors, trainers

PACKAGE = Path(__file__).parents[2] / "internal/pipeline/transformer"
TEXTS = [entry["text"] for entry in json.loads((PACKAGE / "testdata/texts.json").read_text())]
QUERY = "when will my order be shipped?"
PUBLISHED = [
    "ibm-granite/granite-embedding-97m-multilingual-r2",
    "ibm-granite/granite-embedding-107m-multilingual",
    "cross-encoder/ms-marco-MiniLM-L6-v2",
    "cross-encoder/mmarco-mMiniLMv2-L12-H384-v1",
]
VOCABULARY = 800
WORDS = r"[^\r\n\p{L}\p{N}]?\p{Lu}*[\p{Ll}\p{Lo}\p{M}]+(?i:'s|'t|'ll)?|\p{N}{1,3}| ?[^\s\p{L}\p{N}]+|\s*[\r\n]+|\s+(?!\S)|\s+"

Json = dict[str, Any]


def read(path: Path) -> Json:
    return json.loads(path.read_text()) if path.exists() else {}


def write(path: Path, value: Any) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(value, ensure_ascii=False, separators=(",", ":")) + "\n")


def outputs(model: Any, folder: Path, tokenizer: Tokenizer) -> Json:
    """Returns the tokens of each text, and its vector or its score for QUERY."""
    pooling = read(folder / "1_Pooling/config.json")
    prompts = read(folder / "config_sentence_transformers.json").get("prompts", {})
    positions = model.config.max_position_embeddings - (2 if model.config.model_type == "xlm-roberta" else 0)
    tokenizer.no_padding()
    tokenizer.enable_truncation(min(512, positions))

    def run(*texts: str) -> Any:
        encoded = tokenizer.encode(*(text.strip() for text in texts))
        inputs = {"input_ids": torch.tensor([encoded.ids])}
        if model.config.model_type == "bert":
            inputs["token_type_ids"] = torch.tensor([encoded.type_ids])
        return model(**inputs)

    def embed(prompt: str, text: str) -> list[float]:
        states = run(prompt + text).last_hidden_state[0]
        skipped = 0 if pooling.get("include_prompt", True) or not prompt else len(tokenizer.encode(prompt.strip())) - 1
        vector = states[0] if pooling.get("pooling_mode_cls_token") else states[skipped:].mean(dim=0)
        return [round(v, 4) for v in (vector / vector.norm()).tolist()]

    prompt = prompts.get("document", "")
    result: Json = {"query": QUERY, "tokens": [tokenizer.encode((prompt + text).strip()).ids for text in TEXTS]}
    if type(model).__name__.endswith("ForSequenceClassification"):
        return result | {"scores": [round(run(QUERY, text).logits.item(), 4) for text in TEXTS]}
    return result | {"vectors": [embed(prompt, text) for text in TEXTS], "query_vector": embed(prompts.get("query", ""), QUERY)}


def word_piece() -> Tokenizer:
    tokenizer = Tokenizer(models.WordPiece(unk_token="[UNK]"))
    tokenizer.normalizer, tokenizer.pre_tokenizer = normalizers.BertNormalizer(), pre_tokenizers.BertPreTokenizer()
    special = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]"]
    tokenizer.train_from_iterator(TEXTS[:27], trainers.WordPieceTrainer(vocab_size=VOCABULARY, special_tokens=special, show_progress=False))
    tokenizer.post_processor = processors.TemplateProcessing("[CLS] $A [SEP]", "[CLS] $A [SEP] $B:1 [SEP]:1", [("[CLS]", 2), ("[SEP]", 3)])
    return tokenizer


def char_map() -> bytes:
    """Returns a small normalization table, precompiled by SentencePiece."""
    rules = {"\n": " ", "\t": " ", "\u00a0": " ", "\ufb01": "fi", "\u2122": "TM", "e\u0301": "\u00e9", "\uff0c": ",", "\uff76\uff9e": "\u30ac"}
    with tempfile.NamedTemporaryFile("w") as table:
        for rule in rules.items():
            print("\t".join(" ".join(f"{ord(c):X}" for c in side) for side in rule), file=table, flush=True)
        trained = io.BytesIO()
        sentencepiece.SentencePieceTrainer.train(
            sentence_iterator=iter(TEXTS[:1]), model_writer=trained, model_type="char", normalization_rule_tsv=table.name, minloglevel=2
        )
    return sentencepiece_model_pb2.ModelProto.FromString(trained.getvalue()).normalizer_spec.precompiled_charsmap


def unigram() -> Tokenizer:
    tokenizer = Tokenizer(models.Unigram())
    tokenizer.normalizer = normalizers.Sequence([normalizers.Precompiled(char_map()), normalizers.Replace(Regex(" {2,}"), " ")])
    tokenizer.pre_tokenizer = pre_tokenizers.Metaspace()
    special = ["<s>", "<pad>", "</s>", "<unk>"]
    tokenizer.train_from_iterator(TEXTS[:27], trainers.UnigramTrainer(vocab_size=VOCABULARY, special_tokens=special, unk_token="<unk>", show_progress=False))
    tokenizer.add_special_tokens([AddedToken("<mask>", lstrip=True, normalized=True)])
    tokenizer.post_processor = processors.RobertaProcessing(("</s>", 2), ("<s>", 0))
    return tokenizer


def byte_pairs() -> Tokenizer:
    tokenizer = Tokenizer(models.BPE())
    tokenizer.normalizer = normalizers.NFC()
    tokenizer.pre_tokenizer = pre_tokenizers.Sequence(
        [pre_tokenizers.Split(Regex(WORDS), "isolated"), pre_tokenizers.ByteLevel(add_prefix_space=False, use_regex=False)]
    )
    alphabet = pre_tokenizers.ByteLevel.alphabet()
    special = ["[CLS]", "[SEP]", "<|return|>"]
    tokenizer.train_from_iterator(TEXTS, trainers.BpeTrainer(vocab_size=VOCABULARY, special_tokens=special, initial_alphabet=alphabet, show_progress=False))
    tokenizer.add_tokens([AddedToken("<|reserved_200061|>", single_word=True, normalized=False), AddedToken("[MASK]", rstrip=True)])
    tokenizer.post_processor = processors.BertProcessing(("[SEP]", 1), ("[CLS]", 0))
    return tokenizer


def pseudo_random(name: str, shape: list[int]) -> torch.Tensor:
    """Returns the numbers of transformertest.values."""
    x = np.arange(np.prod(shape), dtype=np.uint32) + np.uint32(zlib.crc32(name.encode()))
    for _ in range(2):
        x = (x ^ (x >> 16)) * np.uint32(0x45D9F3B)
    values = ((x >> 24).astype(np.float32) - 128) / 512
    if name.lower().endswith("norm.weight"):
        values = 1 + np.floor(values * 128) / 128
    return torch.from_numpy(values.reshape(shape))


def tiny() -> None:
    sizes = {"hidden_size": 64, "intermediate_size": 96, "num_hidden_layers": 3, "num_attention_heads": 2, "num_labels": 1}
    families = {
        "bert": (word_piece(), {"max_position_embeddings": 128}),
        "xlm-roberta": (unigram(), {"max_position_embeddings": 130, "type_vocab_size": 1, "layer_norm_eps": 1e-5}),
        "modernbert": (
            byte_pairs(),
            {"max_position_embeddings": 160, "local_attention": 16, "global_attn_every_n_layers": 2, "hidden_activation": "silu",
             "classifier_pooling": "mean", "local_rope_theta": 100.0}
            | dict.fromkeys(["pad_token_id", "bos_token_id", "eos_token_id", "cls_token_id", "sep_token_id"], 0),
        ),
    }
    root = PACKAGE / "transformertest/models"
    for family, (tokenizer, settings) in families.items():
        write(root / family / "tokenizer.json", json.loads(tokenizer.to_str()))
        tokenizer = Tokenizer.from_file(str(root / family / "tokenizer.json"))
        for kind, auto in {"embedder": transformers.AutoModel, "cross-encoder": transformers.AutoModelForSequenceClassification}.items():
            folder = root / family / kind
            config = transformers.AutoConfig.for_model(family, vocab_size=tokenizer.get_vocab_size(), **sizes, **settings)
            model = auto.from_config(config).eval()
            shapes = {name: list(tensor.shape) for name, tensor in model.state_dict().items()}
            model.load_state_dict({name: pseudo_random(name, shape) for name, shape in shapes.items()})
            write(folder / "config.json", json.loads(config.to_json_string()) | {"architectures": [type(model).__name__]})
            write(folder / "shapes.json", shapes)
            if kind == "embedder" and family == "modernbert":
                write(folder / "1_Pooling/config.json", {"pooling_mode_cls_token": True, "pooling_mode_mean_tokens": False})
            if kind == "embedder" and family == "xlm-roberta":
                write(folder / "1_Pooling/config.json", {"pooling_mode_mean_tokens": True, "include_prompt": False})
                write(folder / "config_sentence_transformers.json", {"prompts": {"query": "query: ", "document": "passage: "}})
            write(PACKAGE / f"testdata/tiny/{family}-{kind}.json", outputs(model, folder, tokenizer))


def published(cache: Path) -> None:
    for name in PUBLISHED:
        folder = cache / name
        auto = transformers.AutoModelForSequenceClassification if name.startswith("cross-encoder/") else transformers.AutoModel
        model = auto.from_pretrained(folder, dtype=torch.float32).eval()
        identity = {"name": name, "revision": read(folder / "granary.json")["revision"]}
        write(PACKAGE / f"testdata/published/{folder.name}.json", identity | outputs(model, folder, Tokenizer.from_file(str(folder / "tokenizer.json"))))


if __name__ == "__main__":
    torch.set_grad_enabled(False)
    if sys.argv[1] == "tiny":
        tiny()
    else:
        published(Path(sys.argv[2]))

// Package transformer runs BERT, XLM-RoBERTa and ModernBERT models on the CPU, as embedders or as
// cross-encoders. It reads a folder as the Hugging Face hub publishes it: config.json,
// tokenizer.json, model.safetensors, and the pooling and prompts of Sentence Transformers.
//
// # Compiled form
//
// The first [Open] of a model quantizes its matrices to int8 in the order of the kernels, builds
// the tokenizer's lookup tables, and writes both to one file. Later calls verify that file's
// checksum and map it into memory, so the weights are shared between processes and take no heap.
// A compiled file that is missing, damaged or of another version is built again.
//
// # Invariants
//
// A [Model] is safe for concurrent use and starts no goroutines. Every vector has finite
// components and unit length. The result for a text does not depend on the other texts of a call.
// Queries never wait for passages.
package transformer

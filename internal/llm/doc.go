// Package llm is the client of language models. It speaks the providers' protocols, finds the form of a request that a
// service accepts, retries, and counts tokens. It knows no prompt.
//
// Invariants:
//
//   - A model that fails, stalls or never stops takes bounded time and memory.
//   - Each call that a service accepts is counted, by its own report or else by an estimate.
//   - An error's text quotes neither the request nor the service's message, which may have a tenant's text.
package llm

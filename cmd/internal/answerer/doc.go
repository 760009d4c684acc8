// Package answerer keeps the clients of tenants' own LLMs, and bills the calls of all LLMs. Its [Describer] offers them
// to ingestion. Its tests ask questions of whole nodes.
package answerer

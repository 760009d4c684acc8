// Package answers implements the RPCs of answers, conversations and tenants' own LLMs. It admits a question, and
// streams, charges and stores what package answering makes of it.
package answers

// Package cli is the client side of the granary command: everything that talks to a running server over its
// public API. It enforces nothing itself. It sends requests, retries those that are safe to retry, and prints
// the responses.
//
// This package builds the command tree. Each noun has its own package, built on cmdutil, output and resource.
//
// # Server and token
//
// The server is the first of --server, GRANARY_SERVER, the saved login and [cmdutil.DefaultServer]. The token is
// the first of --token-file, GRANARY_TOKEN, the saved login and [cmdutil.DevTokenFile], which `granary serve
// --dev` writes to the data directory (--data, by default [cmdutil.DefaultDataDir]).
//
// Operator commands, such as `granary cluster` and the management commands of `granary tenant`, use
// --token-file, GRANARY_OPERATOR_TOKEN, the saved operator login or [cmdutil.DevOperatorTokenFile]. They never
// fall back to a tenant's token. The token in use is never printed.
//
// # Output
//
// Results go to standard output, and everything else to standard error. On a terminal, tables are colored and
// fit its width. In a pipe, they are plain and never truncated. --json prints the response as protobuf JSON:
// indented on a terminal, and one line per object in a pipe. A list is one object with all pages merged. `watch`
// and `doc add` print one object per message.
//
// # Exit codes
//
// 0 means success, 1 failure and 2 invalid usage. `cluster health` fails when the cluster is unhealthy. A
// command from another package can choose its own code by returning an error with an ExitCode() int method.
//
// # Invariants
//
//   - Every write to a tenant's data carries a request id, which its retries reuse.
//   - A file keeps its document id across runs of `doc add`, so an edit becomes the document's next version.
//   - A watch loses no event: it resumes after the last message that it printed.
package cli

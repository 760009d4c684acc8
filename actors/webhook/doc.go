// Package webhook delivers a tenant's events to its webhooks, in the format of Standard Webhooks
// (https://www.standardwebhooks.com).
//
//	Notify ─▶ outbox ─▶ batch ─▶ read journals ─▶ Sender ─▶ endpoint
//	            ▲         │
//	            └─ settle ┴─▶ delivery log
//
// # Authority
//
// A [Dispatcher] lives in the tenant's grain and owns one outbox for each webhook. An outbox
// holds cursors into the journals, never events. The grain is the dispatcher's [Host] and
// commits the cursors under its fence. Batches run in the background and change an outbox only
// when their result is back on the mailbox.
//
// # Invariants
//
//   - Delivery is at least once: a cursor is committed after the delivery. A repeated delivery
//     has the same webhook-id.
//   - A webhook has at most one batch in flight. The events of one journal are sent in order,
//     except for retries.
//   - An endpoint that rejects everything keeps its backlog and is retried with backoff. An
//     event that alone is rejected is retried on its own, and does not block the others.
//   - Secrets are not stored. Each is derived from a key that all nodes share and a salt in the
//     webhook's record, so neither the journal nor an audit export contains one.
//
// Tests that run this package on a node are in the parent directory: actors/webhook_*_test.go.
package webhook

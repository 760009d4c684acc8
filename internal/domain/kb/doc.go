// Package kb is the domain model of a knowledge base: its documents, the events that change them,
// and the errors of the API. It imports only the standard library and package settings, and
// uses no clock, network, store or goroutine; callers pass in times and ids.
//
// The state is event-sourced: a [KB] is the fold of its events ([KB.Apply]).
// A command "decides" events: it validates a request and returns events without changing
// anything. The caller appends them to the grain's journal and applies them. Documents are
// replaced, never mutated, so a pointer from [KB.Document] stays valid and unchanged.
//
// [KB] is an aggregate of parts that own their fields and rules: [Documents], [Generations], [Connectors],
// [Access], [Versions] and [Evaluation]. Only KB changes them, when it applies an event.
//
// A document version moves through the states below. A forward step may skip or repeat
// stages, because only durable steps are events. The only way back is through QUEUED: after
// a crash, the next run restarts from there at the stage that the durable work allows.
// READY requires at least PARSING, which means that the source bytes are stored.
//
//	          ┌──────────── retry, resume ───────────┐
//	          ▼                                      │
//	add ─▶ QUEUED ─▶ FETCHING ─▶ PARSING ─▶ CHUNKING ─▶ EMBEDDING ─▶ INDEXING ─▶ READY
//	          │          │          │           │    └──────────────────▶ READY_EMPTY
//	          └──────────┴──────────┴─────┬─────┴────────┴───────────┘
//	                                      ├─▶ FAILED      (cause kept; reprocess starts again)
//	                                      └─▶ CANCELLED   (reprocess starts again)
//
//	READY, READY_EMPTY, FAILED, CANCELLED ─ new version, reprocess ─▶ QUEUED
//	every state ─ delete ─▶ DELETING ─ erased ─▶ gone
//
// Searchable content belongs to a [Generation]. A reindex builds another one in the
// background, which is promoted or cancelled as a whole. The previous generation is kept
// during the rollback window.
//
// Invariants:
//   - state = fold(events).
//   - A document is READY only with at least one chunk, and with all chunks embedded.
//   - Searchable content ([Document.Live]) changes only through a chunked, indexed or delete
//     event, when a version without vectors fails or ends, or when another generation serves.
//   - All generations hold the same version of a document.
//   - An origin belongs to at most one live document. A document is replaced only by a
//     request that has its origin or names it ([KB.Add]).
//   - A command never decides an event that [KB.Apply] rejects.
package kb

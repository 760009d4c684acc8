// Package kb is the domain model of a knowledge base: its documents, the events that change them,
// and the errors of the API. It imports only the standard library, Unicode normalization and small domain
// packages, and uses no clock, network, store or goroutine; callers pass in times and ids.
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
//
// # Access rules
//
// A document's folder follows from its origin (folder.go). The rules of its folders join its [BoundRules] whenever
// an event is applied (folder_binding.go), so no route can miss them. They are not stored with the document, so
// restricting a folder is one event. A verified answer gets the rules of its sources in the same way
// (verified_sources.go).
//
// A connector's own rule is stored in the rule of each of its documents, beside the item's. So every reader of
// rules enforces it, and it can change without the source.
//
// # Connectors
//
// The stored names of a [Connector], such as those of its events, say "site" for every type of source. Its settings
// and secrets are events in the encrypted journal.
//
// # Versions
//
// Previous versions belong to their document, so storage accounting and erasure cover them.
//
// A reread replaces the text that an older reader has extracted (package versions). It is a version of the lowest
// priority, which ends as document.unchanged instead of failing (reread.go).
//
// # Archives
//
// Each file in a ZIP or tar archive becomes a document, a member, whose origin names the archive. [KB.WithMembers]
// extends each commit that deletes an archive, or changes its rule or metadata, to its members. Deleting a member
// also erases the stored versions of its archive (members_access.go).
//
// # Imported tables
//
// An import sends its choices with the records, and the batch remembers them (table_readings.go). Whether a number
// is a percentage or merged is a mark on its type (number_marks.go), so filters and SQL need nothing but the
// documents that their caller may see.
package kb

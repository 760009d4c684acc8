// Package record turns a JSON object into a document, for every way in which records arrive.
//
//	JSON ──[New]──► source, name, metadata ──[Open]──► Record ──[Record.Render]──► title, date, link, lines
//	                        │ edits                      │
//	                        └────────────────────────────┴──[Record.Fields]──► the object that hits return
//
// The source is stored like that of any document, so versions, erasure, exports and backups cover it. A record's
// short fields are its metadata. Ingestion renders its text under the field settings, without hidden fields.
//
// Invariants:
//
//   - A record's source never changes when its name or metadata is edited. [Open] finds the edits by comparing
//     them with what the source gives. The rules for that are therefore a stored format.
//   - Nothing that [Record.Render] or [Record.Fields] returns depends on a hidden field.
package record

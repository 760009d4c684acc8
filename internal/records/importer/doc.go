// Package importer plans, guards and runs the import of a file of records. The CLI runs it over a local file, and
// [Server] over an uploaded one, for the console and the API.
//
// Authority: none. It calls the public API with its user's credential, so that permissions, quotas and the audit log
// apply to each step.
//
// Invariants:
//   - A file that would overwrite a different table, or prune most of its own, changes nothing unless it is forced.
//   - A record gets the rule of its access field or of the whole import, or it fails.
//   - A field that earlier imports stored as text stays text for filters, unless an option says how to read it.
//   - A field keeps the scale of its percentages, unless a declaration names another.
package importer

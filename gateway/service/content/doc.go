// Package content implements the RPCs on knowledge bases and what they contain: documents, files, drafts,
// connectors, access rules and events.
package content

// Package storeio holds the reads from the stores that several actor packages share: paging
// through lists, and loading chunks with their vectors.
//
// Functions that read from a store block, so they must not run on a grain's mailbox. Nothing
// here writes.
package storeio

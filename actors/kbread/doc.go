// Package kbread reads a knowledge base's contents for clients: pages of documents, ranges of extracted text,
// and journal events. It changes nothing, and needs no grain.
//
// Functions that take a context read from a store, so they must not run on a grain's mailbox. They return
// [grain.ErrChanged] if the data was replaced or erased meanwhile.
package kbread

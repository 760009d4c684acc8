package documents

import granaryv1 "granary.dev/granary/proto/gen/granary/v1"

// AwaitedState returns the state that counts for a caller who waits for a document. An outdated document is ready
// while it is reprocessed, which may take days: the same source is searchable already.
func AwaitedState(d *granaryv1.Document) granaryv1.DocumentState {
	if d.GetReaderState() == granaryv1.ReaderState_READER_STATE_REPROCESSING {
		return granaryv1.DocumentState_DOCUMENT_STATE_READY
	}
	return d.GetState()
}

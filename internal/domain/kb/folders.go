package kb

// Folders is the part of a [KB] that sets the rules of folders, binds them to documents, and decides what becomes of
// them when files move. The rules are stored in the [Policy], which searches read.
type Folders struct {
	docs   *Documents
	access *Access
	writer documentWriter

	siblings siblingIndex // nil until it is needed
}

// documentWriter replaces a document in all parts of a [KB].
type documentWriter interface {
	put(old, now *Document)
}

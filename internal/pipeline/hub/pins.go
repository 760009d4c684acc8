package hub

// PinnedRevision returns the commit at which a model was tested, or "" for any other model.
//
// A knowledge base needs the exact weights that it was indexed with, and a new node downloads them again. So a pin
// must not change between releases.
func PinnedRevision(name string) string {
	switch name {
	case Recommended:
		return "d0638e6c9b1f30388df3fd3187951b547c422883"
	case RecommendedReranker:
		return "1427fd652930e4ba29e8149678df786c240d8825"
	case "ibm-granite/granite-embedding-107m-multilingual":
		return "d6cffd338414d6a1c1f5decfad5fec62eebc90d5"
	case "cross-encoder/ms-marco-MiniLM-L6-v2":
		return "233902d25c440f23af6f7d6e94d2946bac0bee0a"
	}
	return ""
}

// IsCommit reports whether a revision is the full hash of a commit, which unlike a branch or a tag cannot move.
func IsCommit(revision string) bool { return validCommit.MatchString(revision) }

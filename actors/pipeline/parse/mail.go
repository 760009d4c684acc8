package parse

import "granary.dev/granary/actors/pipeline"

// looksLikeMail tells whether a text begins with the header of a mail.
func looksLikeMail([]byte) bool { return false }

func (j *job) parseMail() (*pipeline.Parsed, error) {
	return nil, failf(ReasonUnsupported, "this kind of file is not supported")
}

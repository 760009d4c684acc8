package parse

// refuseBinary gives the error for a source that is no text, and nil for one that is.
func (j *job) refuseBinary() error {
	if isBinary(j.head) {
		return failf(ReasonUnsupported, "this kind of file is not supported")
	}
	return nil
}

func (a *archive) refuse() error {
	return failf(ReasonUnsupported, "archives are not supported; upload their files one by one")
}

func (c *compound) refuse() error {
	return failf(ReasonUnsupported, "this kind of file is not supported")
}

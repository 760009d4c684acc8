package parse

import "granary.dev/granary/actors/pipeline"

func (j *job) parseRTF() (*pipeline.Parsed, error) {
	return nil, failf(ReasonUnsupported, "this kind of file is not supported")
}

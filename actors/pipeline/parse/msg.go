package parse

import "granary.dev/granary/actors/pipeline"

func (j *job) parseMSG() (*pipeline.Parsed, error) {
	return nil, failf(ReasonUnsupported, "this kind of file is not supported")
}

package parse

import "granary.dev/granary/actors/pipeline"

func (j *job) parseODF() (*pipeline.Parsed, error) {
	return nil, failf(ReasonUnsupported, "this kind of file is not supported")
}

// parseFlatODF reads an OpenDocument file that is one XML text, whose root is office:document.
func (j *job) parseFlatODF(_ decoded) (*pipeline.Parsed, error) { return j.parseODF() }

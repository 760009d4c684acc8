package parse

import "granary.dev/granary/actors/pipeline"

func (j *job) parseNotebook(t decoded) (*pipeline.Parsed, error) { return j.parseJSON(t) }

package parse

import "granary.dev/granary/actors/pipeline"

func (j *job) parseSubtitles(t decoded) (*pipeline.Parsed, error) { return j.parsePlain(t) }

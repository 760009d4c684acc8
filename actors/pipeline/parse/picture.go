package parse

import "granary.dev/granary/actors/pipeline"

// pictureType is the media type of a picture by its first bytes, "" for anything else.
func pictureType([]byte) string { return "" }

func (j *job) parsePicture() (*pipeline.Parsed, error) {
	return nil, failf(ReasonUnsupported, "this kind of file is not supported")
}

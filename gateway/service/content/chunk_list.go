package content

import (
	"bytes"
	"encoding/json"
	"io"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// chunkListType is the media type of a document whose source is a ChunkList in JSON.
const chunkListType = "application/vnd.granary.chunks+json"

// chunkListSource returns the bytes that are stored for a list of chunks.
func chunkListSource(list *v1.ChunkList) (io.Reader, error) {
	data, err := protojson.Marshal(list)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer // protojson varies its white space between builds, which would defeat duplicate detection
	return &out, json.Compact(&out, data)
}

// checkChunkListType refuses a list of chunks while a node of the previous release may parse it as plain JSON.
func (s documents) checkChunkListType(spec *v1.DocumentSpec) error {
	if spec.GetMediaType() == chunkListType && !s.Upgraded() {
		return kb.UpgradeUnfinished()
	}
	return nil
}

package sandbox

import (
	"bytes"
	"compress/zlib"
	"encoding/json"
	"errors"
	"io"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
)

// maxResultJSON bounds the result of one picture, because stored results may come from an imported archive. A dense
// page has about 100 KiB.
const maxResultJSON = 1 << 20

// ocrResults has the results of OCR that a job was given, and those that it adds. Each is stored as the JSON of its
// pages, compressed with zlib.
type ocrResults struct {
	stored pipeline.OCRResults
	added  pipeline.OCRResults
}

// find returns a stored result. One that is malformed counts as missing.
func (r *ocrResults) find(hash string) (pages []parse.Recognized, ok bool) {
	data, ok := r.stored[hash]
	if !ok {
		return nil, false
	}

	inflated, err := zlib.NewReader(bytes.NewReader(data))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(inflated, maxResultJSON)).Decode(&pages)
	}
	return pages, err == nil
}

func (r *ocrResults) add(hash string, pages []parse.Recognized) {
	var data bytes.Buffer
	w := zlib.NewWriter(&data)
	if errors.Join(json.NewEncoder(w).Encode(pages), w.Close()) == nil {
		r.added.Merge(pipeline.OCRResults{hash: data.Bytes()})
	}
}

package ingest

import (
	"context"
	"encoding/json"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
)

// OCRParser is a [Parser] that may have OCR.
type OCRParser interface {
	// OCRVersion identifies the engine and its languages. It is "" if there is none.
	OCRVersion(ctx context.Context) (string, error)
}

// ocrKey is the key of a [storedOCR], as JSON, in a source's derived text.
const ocrKey = "ocr"

// storedOCR is what one engine has read in a source.
type storedOCR struct {
	Engine  string              `json:"engine"`
	Results pipeline.OCRResults `json:"results"`
}

// ocrEngine returns the version of this node's OCR, or "" if it has none that works. Other nodes read for it only if
// they have the same.
func (p *Pipeline) ocrEngine(ctx context.Context) (version string) {
	if parser, ok := p.Parser.(OCRParser); ok {
		version, _ = parser.OCRVersion(ctx) // a parse reports the error if it needs the engine
	}
	return version
}

// loadOCR sets j.ocr to the stored results of OCR for a source. It ignores those of another engine or other languages,
// because operators change these to get better text.
func (j *Job) loadOCR(ctx context.Context, source string) error {
	j.ocr = nil
	if j.Doc.DerivedBlob(source) == "" {
		return nil
	}

	store, err := j.openDerived(ctx, source)
	if err != nil {
		return err
	}

	var stored storedOCR
	text, _ := store.Get(ocrKey)
	if isValid := json.Unmarshal([]byte(text), &stored) == nil; !isValid {
		return nil
	}
	if engine := j.Pipeline.ocrEngine(ctx); engine == "" || engine == stored.Engine {
		j.ocr = stored.Results
	}
	return nil
}

// saveOCR adds the new results of a parse to j.ocr, and stores them.
func (j *Job) saveOCR(ctx context.Context, source string, added pipeline.OCRResults) error {
	if len(added) == 0 || !j.canStoreDerived() {
		return nil
	}

	store, err := j.openDerived(ctx, source)
	if err != nil {
		return err
	}

	j.ocr.Merge(added)
	data, err := json.Marshal(storedOCR{Engine: j.Pipeline.ocrEngine(ctx), Results: j.ocr})
	if err != nil {
		return err
	}
	store.Put(ocrKey, string(data))
	return store.Save(ctx)
}

// contentOf is [ContentOf] for the result of [Job.parse].
func (j *Job) contentOf(parsed *pipeline.Parsed) kb.Content {
	content := ContentOf(parsed)
	content.HasOCR = len(j.ocr) > 0
	return content
}

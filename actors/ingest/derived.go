package ingest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
)

// maxDerivedBytes bounds the derived text that is read into memory. The transcript of a day has about 3 MiB,
// and the results of OCR take up to a third more than [pipeline.MaxOCRResultBytes].
const maxDerivedBytes = 32 << 20

// errNeedsOwnRun rejects a document from a [Batch], which cannot store derived text.
var errNeedsOwnRun = errors.New("ingest: the document needs a run of its own")

// DerivedReport reports a blob with the derived text of a source. It comes from a [Job] or a [Build], which waits for
// the decision. The knowledge base takes over the blob, and discards it unless it claims it.
type DerivedReport struct {
	Doc     string
	Source  string // blob id
	Blob    string
	Epoch   int64     // of the activation that started the run
	Decided chan bool // true continues the run, false stops it
}

// derivedText is the text that external services derived from one source, by key. It is a checkpoint: a retry, a
// restart and a reindex find what an earlier run has paid for. It is stored as a JSON object in one blob, see
// [kb.Derived], and is safe for concurrent use.
type derivedText struct {
	job    *Job
	source string

	saving sync.Mutex // keeps an older state from replacing a newer one

	mu      sync.Mutex
	texts   map[string]string
	changed bool
}

// canStoreDerived reports whether all nodes that may own the knowledge base can read derived text.
func (j *Job) canStoreDerived() bool {
	return j.Pipeline.allows(kb.FeatureDerivedText)
}

// openDerived returns the derived text of the source with the given blob id.
func (j *Job) openDerived(ctx context.Context, source string) (*derivedText, error) {
	switch {
	case source == "":
		return nil, errNeedsOwnRun
	case j.derived != nil && j.derived.source == source:
		return j.derived, nil
	case !j.canStoreDerived():
		return nil, &pipeline.Error{
			Stage:     "parse",
			Reason:    apierror.ReasonUpgradeUnfinished,
			Message:   kb.UpgradeUnfinished().Message,
			Retryable: true,
		}
	}

	texts, err := j.readDerived(ctx, j.Doc.DerivedBlob(source))
	if err != nil {
		return nil, err
	}

	j.derived = &derivedText{job: j, source: source, texts: texts}
	return j.derived, nil
}

// readDerived reads a blob of derived text. It returns no texts for a blob that is missing or malformed, as that of an
// imported archive may be: they can be derived again.
func (j *Job) readDerived(ctx context.Context, blob string) (map[string]string, error) {
	none := map[string]string{}
	if blob == "" {
		return none, nil
	}

	body, _, err := j.Pipeline.Blobs.OpenBlob(ctx, j.Scope.Tenant, blob)
	if errors.Is(err, storeapi.ErrNotFound) {
		return none, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()

	data, err := io.ReadAll(io.LimitReader(body, maxDerivedBytes))
	if err != nil {
		return nil, fmt.Errorf("read derived text: %w", err)
	}

	var texts map[string]string
	if isValid := json.Unmarshal(data, &texts) == nil && texts != nil; !isValid {
		return none, nil
	}
	return texts, nil
}

// Get returns the text of a key.
func (t *derivedText) Get(key string) (text string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	text, ok = t.texts[key]
	return text, ok
}

// Put sets the text of a key. It is durable after the next Save.
func (t *derivedText) Put(key, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.texts[key] = text
	t.changed = true
}

// Save stores the texts if they have changed, and waits until the knowledge base has committed that.
func (t *derivedText) Save(ctx context.Context) error {
	t.saving.Lock()
	defer t.saving.Unlock()

	data, err := t.takeChanges()
	if err != nil || data == nil {
		return err
	}

	if err := t.commit(ctx, data); err != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.changed = true
		return err
	}

	t.job.progressed = true
	return nil
}

// takeChanges encodes all texts. It returns nil if none has changed since the last call.
func (t *derivedText) takeChanges() ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if !t.changed {
		return nil, nil
	}
	t.changed = false
	return json.Marshal(t.texts)
}

func (t *derivedText) commit(ctx context.Context, data []byte) error {
	j := t.job
	w, err := j.Pipeline.Blobs.CreateBlob(ctx, j.Scope.Tenant)
	if err != nil {
		return err
	}
	defer w.Abort()

	if _, err := w.Write(data); err != nil {
		return err
	}
	blob, err := w.Commit(ctx)
	if err != nil {
		return err
	}

	decided := make(chan bool, 1)
	j.Report(&DerivedReport{Doc: j.Doc.ID, Source: t.source, Blob: blob.ID, Epoch: j.Fence.Epoch, Decided: decided})
	return j.awaitDecision(ctx, decided)
}

package embed

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"granary.dev/granary/internal/pipeline"
)

// ReasonModelMissing is the reason of a [pipeline.Error] for a local model that the node cannot load.
const ReasonModelMissing = "MODEL_MISSING"

// maxLocalName leaves room for the fingerprint in a model id of 128 bytes.
const maxLocalName = 111

var (
	localID     = regexp.MustCompile(`^(.+):[0-9a-f]{16}$`)
	notInModels = regexp.MustCompile(`^[^A-Za-z0-9]+|[^A-Za-z0-9._/-]+`)
)

// LocalID returns the id of a local model's vectors, NAME:FINGERPRINT.
func LocalID(name, fingerprint string) string {
	if name = strings.TrimLeft(notInModels.ReplaceAllString(name, "-"), "-._/"); name == "" {
		name = "model"
	}
	return name[:min(len(name), maxLocalName)] + ":" + fingerprint
}

// LocalName returns the name in a result of [LocalID], or "" for the id of any other model.
func LocalName(id string) string {
	if at := len(id) - len(":0123456789abcdef"); at > 0 && id[at] == ':' && localID.MatchString(id) {
		return id[:at]
	}
	return ""
}

// NamesModel reports whether a setting selects the model with this id. The name of a local model selects it
// without the fingerprint too.
func NamesModel(setting, id string) bool {
	return setting == id || setting != "" && setting == LocalName(id)
}

// MissingModelError says that a node lacks the local model with this id.
func MissingModelError(id string) *pipeline.Error {
	return &pipeline.Error{
		Stage:     stage,
		Reason:    ReasonModelMissing,
		Retryable: true,
		Message: fmt.Sprintf(
			"the server lacks the embedding model %s; unless it is downloading it, an operator must run \"granary model pull %s\" and restart it",
			id,
			LocalName(id),
		),
	}
}

// Runner computes unit vectors with a loaded model.
type Runner interface {
	EmbedQuery(ctx context.Context, text string) ([]float32, error)
	EmbedPassages(ctx context.Context, texts []string) ([][]float32, error)
}

// Local embeds with a downloaded model, in this process. It gives each passage one vector in
// [pipeline.SpaceLocal], whatever its language.
type Local struct {
	id   string
	load func() (*loadedLocal, error)
}

type loadedLocal struct {
	Runner
	scale pipeline.CosineScale
}

// NewLocal returns the embedder with this [LocalID]. It calls open once, on first use.
func NewLocal(id string, open func() (Runner, error)) *Local {
	return &Local{id: id, load: sync.OnceValues(func() (*loadedLocal, error) {
		runner, err := open()
		if err == nil {
			loaded := &loadedLocal{Runner: runner}
			if loaded.scale, err = calibrate(runner); err == nil {
				return loaded, nil
			}
		}
		missing := MissingModelError(id)
		missing.Err = err
		return nil, missing
	})}
}

// Model returns the id of the vectors.
func (l *Local) Model() string { return l.id }

// Scale loads the model and returns the range of its cosines.
func (l *Local) Scale() (pipeline.CosineScale, error) {
	loaded, err := l.load()
	if err != nil {
		return pipeline.CosineScale{}, err
	}
	return loaded.scale, nil
}

// Passages embeds the beginning of each passage, up to the model's token limit. It yields after each, and
// returns the completed embeddings along with an error.
func (l *Local) Passages(ctx context.Context, in []Input) ([]pipeline.Embedding, error) {
	loaded, err := l.load()
	if err != nil {
		return nil, err
	}
	out := make([]pipeline.Embedding, 0, len(in))
	contexts := make(map[string][]float32)
	for i, input := range in {
		if i > 0 {
			if err := yield(ctx); err != nil {
				return out, err
			}
		}
		e := pipeline.Embedding{Space: pipeline.SpaceLocal}
		if !isBlank(input.Text) {
			v, err := loaded.embedPassage(ctx, input, contexts)
			if err != nil {
				return out, err
			}
			e.Vectors = [][]float32{v}
		}
		out = append(out, e)
	}
	return out, nil
}

// contextWeight is the share of a passage's title and headings in its vector.
const contextWeight = 0.18

// embedPassage returns the weighted mean of the vectors of a passage and of its context. The mean is not
// normalized, so that its dot product with a query is the weighted mean of two cosines. contexts caches vectors.
func (l *loadedLocal) embedPassage(ctx context.Context, in Input, contexts map[string][]float32) ([]float32, error) {
	texts := []string{omitLinkAddresses(in.Text)}
	if !isBlank(in.Context) && contexts[in.Context] == nil {
		texts = append(texts, in.Context)
	}
	vectors, err := l.EmbedPassages(ctx, texts)
	if err != nil {
		return nil, err
	}
	if len(vectors) > 1 {
		contexts[in.Context] = vectors[1]
	}
	for i, x := range contexts[in.Context] {
		vectors[0][i] += contextWeight * (x - vectors[0][i])
	}
	return vectors[0], nil
}

// Query embeds the beginning of a query. A blank query returns a *[pipeline.Error].
func (l *Local) Query(ctx context.Context, in Input) ([]pipeline.QueryVector, error) {
	if isBlank(in.Text) {
		return nil, emptyQuery()
	}
	loaded, err := l.load()
	if err != nil {
		return nil, err
	}
	v, err := loaded.EmbedQuery(ctx, in.Text)
	if err != nil {
		return nil, err
	}
	return []pipeline.QueryVector{{Space: pipeline.SpaceLocal, Vector: v}}, nil
}

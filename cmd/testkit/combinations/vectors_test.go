package combinations

import (
	"slices"
	"strings"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A sequence with own vectors sends one with each text, until it reindexes to the server's model.

const (
	externalModel = "external:own/3"
	queryVector   = "[1, 1, 1]" // close to every vector of newVector, so a search finds all documents
)

// allowsOwnVectors reports whether an operation's sources can carry vectors.
func (op operation) allowsOwnVectors() bool {
	group, _, _ := strings.Cut(op.name, ":")
	return !slices.Contains([]string{"archive", "connector", "draft", "recording"}, group)
}

// newVector returns nil if the knowledge base computes its vectors.
func (env *testEnv) newVector() []float32 {
	if !env.ownVectors {
		return nil
	}
	return []float32{1, 1 + env.random.Float32(), 1}
}

func (env *testEnv) chunksOf(t *text) *granaryv1.ChunkList {
	return &granaryv1.ChunkList{Chunks: []*granaryv1.SourceChunk{{Text: t.content(), Vector: env.newVector()}}}
}

// serverModel returns the model of the other tenant's knowledge base, which has the default.
func (env *testEnv) serverModel() string {
	res, err := env.server.KBs.GetKnowledgeBase(env.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: "kb"})
	env.check(nil, err)
	return res.GetKnowledgeBase().GetGenerations()[0].GetModel()
}

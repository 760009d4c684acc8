package wire

import (
	"reflect"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ConvertInt converts an optional integer. Nil stays nil.
func ConvertInt[F, T ~int | ~int32 | ~uint8](p *F) *T {
	if p == nil {
		return nil
	}
	return new(T(*p))
}

// ConfigOf converts a configuration from its API form.
func ConfigOf(c *granaryv1.Config) settings.Config {
	return settings.Config{
		Chunking:  ChunkingOf(c.GetChunking()),
		Embedding: groupOf("embedding", c.GetEmbedding()).Embedding,
		Assistant: groupOf("assistant", c.GetAssistant()).Assistant,
		Retrieval: RetrievalOf(c.GetRetrieval()),
		Fields:    groupOf("fields", c.GetFields()).Fields,
		Figures:   groupOf("figures", c.GetFigures()).Figures,
		Vision:    groupOf("vision", c.GetVision()).Vision,
	}
}

// RetrievalOf converts retrieval settings from their API form.
func RetrievalOf(r *granaryv1.RetrievalConfig) settings.RetrievalConfig {
	if r == nil {
		return settings.RetrievalConfig{} // most searches override nothing, and need not allocate
	}
	return groupOf("retrieval", r).Retrieval
}

// ChunkingOf converts chunking settings. Sizes that are given only in tokens are converted to words.
func ChunkingOf(c *granaryv1.ChunkingConfig) settings.ChunkingConfig {
	if c == nil {
		return settings.ChunkingConfig{}
	}
	out := groupOf("chunking", c).Chunking

	if size := wordsOf(c.GetMaxTokens()); size > 0 && out.MaxWords == nil {
		out.MaxWords = new(min(size, settings.MaxChunkWords))
	}
	if out.TargetWords == nil && c.GetMaxTokens() > 0 {
		out.TargetWords = new(*out.MaxWords * 4 / 5) // the ratio of the built-in settings
	}
	if out.OverlapSentences == nil && c.OverlapTokens != nil {
		sentences := (wordsOf(c.GetOverlapTokens()) + sentenceWords/2) / sentenceWords
		out.OverlapSentences = new(min(sentences, settings.MaxOverlapSentences))
	}
	return out
}

// sentenceWords is the length of a typical sentence.
const sentenceWords = 20

// wordsOf estimates the number of words in a number of tokens.
func wordsOf(tokens int32) int { return int(tokens) * 3 / 4 }

// groupOf returns a layer with the settings of one group, such as "retrieval". It skips fields that are not
// settings, such as the chunk sizes in tokens.
func groupOf(group string, m proto.Message) settings.Config {
	var out settings.Config
	for field, value := range m.ProtoReflect().Range {
		if field.Kind() == protoreflect.EnumKind && value.Enum() < 0 {
			continue // the domain's enums are unsigned
		}
		out.Set(group+"."+string(field.Name()), value.Interface())
	}
	return out
}

// ConfigProto converts a configuration into its API form. The groups assistant, fields, figures and vision are nil
// if they set nothing.
func ConfigProto(c settings.Config) *granaryv1.Config {
	out := &granaryv1.Config{
		Chunking: &granaryv1.ChunkingConfig{
			MaxTokens:     ConvertInt[int, int32](c.Chunking.MaxTokens),
			OverlapTokens: ConvertInt[int, int32](c.Chunking.OverlapTokens),
		},
		Embedding: &granaryv1.EmbeddingConfig{},
		Retrieval: &granaryv1.RetrievalConfig{},
	}
	for path, value := range c.All() {
		setField(out.ProtoReflect(), path, value)
	}
	return out
}

// setField sets the field of a Config message that a setting's path names.
func setField(config protoreflect.Message, path string, value any) {
	groupName, name, _ := strings.Cut(path, ".")
	group := config.Mutable(fieldByName(config, groupName)).Message()
	field := fieldByName(group, name)

	// The field's default value has the Go type that it takes, such as int32 for an int.
	converted := reflect.ValueOf(value).Convert(reflect.TypeOf(field.Default().Interface()))
	group.Set(field, protoreflect.ValueOf(converted.Interface()))
}

func fieldByName(m protoreflect.Message, name string) protoreflect.FieldDescriptor {
	return m.Descriptor().Fields().ByName(protoreflect.Name(name))
}

// EffectiveProto converts resolved settings, given the versions of the two layers they come from.
func EffectiveProto(e settings.Effective, own, tenant int64) *granaryv1.EffectiveConfig {
	sources := make(map[string]granaryv1.ConfigLayer, len(settings.SettingPaths))
	for i, path := range settings.SettingPaths {
		sources[path] = granaryv1.ConfigLayer(e.Sources[i])
	}

	return &granaryv1.EffectiveConfig{
		Config:        ConfigProto(e.Config()),
		ConfigVersion: own,
		TenantVersion: tenant,
		Sources:       sources,
	}
}

// AssistantProto converts the assistant's settings into their API form, which is nil if none is set.
func AssistantProto(a settings.AssistantConfig) *granaryv1.AssistantConfig {
	return ConfigProto(settings.Config{Assistant: a}).GetAssistant()
}

// LimitsProto converts limits into their API form.
func LimitsProto(l settings.Limits) *granaryv1.TenantLimits {
	return &granaryv1.TenantLimits{
		ConcurrentProcessing:      l.ConcurrentProcessing,
		DocumentsPerKnowledgeBase: l.DocumentsPerKB,
		StorageBytes:              l.StorageBytes,
		ApiCallsPerHour:           l.APICallsPerHour,
		VectorOperationsPerMinute: l.VectorOperationsPerMinute,
		FileBytes:                 l.FileBytes,
		LlmTokensPerDay:           l.LLMTokensPerDay,
		KnowledgeBases:            l.KnowledgeBases,
	}
}

// LimitsOf converts limits from their API form.
func LimitsOf(l *granaryv1.TenantLimits) settings.Limits {
	return settings.Limits{
		ConcurrentProcessing:      l.GetConcurrentProcessing(),
		DocumentsPerKB:            l.GetDocumentsPerKnowledgeBase(),
		StorageBytes:              l.GetStorageBytes(),
		APICallsPerHour:           l.GetApiCallsPerHour(),
		VectorOperationsPerMinute: l.GetVectorOperationsPerMinute(),
		FileBytes:                 l.GetFileBytes(),
		LLMTokensPerDay:           l.GetLlmTokensPerDay(),
		KnowledgeBases:            l.GetKnowledgeBases(),
	}
}

// RetentionOf converts a retention policy from its API form.
func RetentionOf(r *granaryv1.Retention) kb.Retention {
	return kb.Retention{MaxAge: r.GetMaxAge().AsDuration(), From: kb.RetentionBasis(r.GetFrom())}
}

// RetentionProto converts a retention policy into its API form, which is nil for none.
func RetentionProto(r kb.Retention) *granaryv1.Retention {
	if r.MaxAge == 0 {
		return nil
	}
	return &granaryv1.Retention{MaxAge: durationpb.New(r.MaxAge), From: granaryv1.RetentionBasis(r.From)}
}

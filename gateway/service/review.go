package service

import (
	"context"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ReadReviewSettings returns the settings of the caller's tenant, which all of its users may know.
func (b *Backend) ReadReviewSettings(ctx context.Context) (*v1.ReviewSettings, error) {
	if !b.Allows(kb.FeatureReview) {
		return &v1.ReviewSettings{AnswerLog: v1.AnswerLog_ANSWER_LOG_OFF, RetentionDays: tenant.DefaultReviewDays}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	get := &nodev1.TenantCall_GetReviewSettings{GetReviewSettings: &v1.GetReviewSettingsRequest{}}
	header := caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant)
	reply, err := b.AskTenantWith(ctx, &nodev1.TenantCall{Operation: get}, header)
	return rpc.Result(reply.GetReviewSettings(), err)
}

// LogPolicy returns the entries of the answer log that some settings allow.
func LogPolicy(s *v1.ReviewSettings) answerlog.Policy {
	return answerlog.Policy{
		Anonymous: s.GetAnswerLog() >= v1.AnswerLog_ANSWER_LOG_ANONYMOUS,
		Named:     s.GetAnswerLog() == v1.AnswerLog_ANSWER_LOG_NAMED,
		Days:      s.GetRetentionDays(),
	}
}

// DecodeAnswer returns the answer of a record, which is empty if only its sources were recorded.
func DecodeAnswer(r *answerlog.Record) (*v1.GetAnswerResponse, error) {
	answer := &v1.GetAnswerResponse{}
	if len(r.Answer) == 0 {
		return answer, nil
	}
	return answer, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(r.Answer, answer)
}

// SharedAnswers reads what users have shared from their saved conversations, and the sources of answers.
type SharedAnswers interface {
	// FilterShared returns the ids of the feedback that has the answer of a saved turn.
	FilterShared(ctx context.Context, knowledgeBase string, feedbackIDs []string) ([]string, error)
	// SharedRecord returns that answer, or nil. It checks no source.
	SharedRecord(ctx context.Context, knowledgeBase, feedbackID string) (*answerlog.Record, error)
	// NewSourceReader returns a reader for one call.
	NewSourceReader() SourceReader
}

// SourceReader reads as the caller, and looks up each document once.
type SourceReader interface {
	// MayRead reports whether the caller may still read all sources of a record.
	MayRead(ctx context.Context, r *answerlog.Record) (bool, error)
	// ReadPassage returns a passage, without its text if the document has changed.
	ReadPassage(ctx context.Context, p answerlog.Passage) (hit *v1.Hit, changed bool, err error)
}

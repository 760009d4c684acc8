package transfer

import (
	"context"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// testQuestions writes the test questions, if any. Test runs are omitted, because they refer to revisions that an
// imported knowledge base never had.
func (e *exporter) testQuestions(w *archive.Writer) error {
	ctx, cancel := context.WithTimeout(e.ctx, rpc.DefaultUnaryTime)
	defer cancel()
	reply, err := e.AskAs(
		ctx,
		granaryv1connect.QualityServiceListTestQuestionsProcedure,
		e.id,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListTestQuestions{
			ListTestQuestions: &v1.ListTestQuestionsRequest{}}},
	)
	if isOmitted(err) {
		return nil
	}
	questions := reply.GetTestQuestions().GetQuestions()
	if err != nil || len(questions) == 0 {
		return err
	}
	for _, q := range questions {
		q.Id = ""
		for _, d := range q.GetDocuments() {
			d.DisplayName, d.Deleted = "", false
		}
	}
	text, err := protojson.Marshal(&v1.SetTestQuestionsRequest{Questions: questions})
	if err != nil {
		return err
	}
	return w.TestQuestions(text)
}

// TestQuestions implements archive.Sink. It validates them like a request, and adds them to the plan.
func (im *importer) TestQuestions(text archive.TestQuestions) error {
	set := &v1.SetTestQuestionsRequest{}
	if protojson.Unmarshal(text, set) != nil {
		return rpc.Invalid(apierror.ReasonArchiveInvalid, "data", "The archive contains invalid test questions.")
	}
	set.KnowledgeBase = "any" // required in a request, but absent from the archive
	if err := im.Validate(set); err != nil || im.checked {
		return err
	}
	return json.NewEncoder(im.plan).Encode(planLine{TestQuestions: text})
}

// setTestQuestions adds those that were planned.
func (im *importer) setTestQuestions(uid string, text json.RawMessage) error {
	set := &v1.SetTestQuestionsRequest{}
	if err := protojson.Unmarshal(text, set); err != nil {
		return err
	}
	_, err := im.ask(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_SetTestQuestions{
		SetTestQuestions: &nodev1.SetTestQuestions{
			Questions: set.GetQuestions(),
			Archived:  true,
		},
	}}, "import/"+uid+"/tests/questions")
	return err
}

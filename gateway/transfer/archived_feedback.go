package transfer

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// feedbackPage is how much feedback an export holds at a time.
const feedbackPage = 200

// feedback writes the feedback, oldest first. It is listed newest first, so the page tokens are collected and then
// read in reverse.
func (e *exporter) feedback(w *archive.Writer) error {
	newest, err := e.listFeedback("")
	if isOmitted(err) {
		return nil
	}
	if err != nil {
		return err
	}
	var tokens []string
	for next := newest.GetNextPageToken(); next != ""; {
		tokens = append(tokens, next)
		page, err := e.listFeedback(next)
		if err != nil {
			return err
		}
		next = page.GetNextPageToken()
	}
	for _, t := range slices.Backward(tokens) {
		page, err := e.listFeedback(t)
		if err != nil {
			return err
		}
		if err := e.writeFeedback(w, page); err != nil {
			return err
		}
	}
	return e.writeFeedback(w, newest)
}

func (e *exporter) listFeedback(token string) (*v1.ListFeedbackResponse, error) {
	ctx, cancel := context.WithTimeout(e.ctx, rpc.DefaultUnaryTime)
	defer cancel()
	reply, err := e.AskAs(
		ctx,
		granaryv1connect.SearchServiceListFeedbackProcedure,
		e.id,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListFeedback{
			ListFeedback: &v1.ListFeedbackRequest{PageSize: feedbackPage, PageToken: token}}},
	)
	return rpc.Result(reply.GetFeedbackList(), err)
}

func (e *exporter) writeFeedback(w *archive.Writer, page *v1.ListFeedbackResponse) error {
	if len(page.GetFeedback()) == 0 {
		return nil
	}
	lines := make([]archive.Feedback, 0, len(page.GetFeedback()))
	for _, f := range slices.Backward(page.GetFeedback()) {
		author, err := e.holders.exportAuthor(e.ctx, e.Backend, f.GetPrincipal(), f.GetCreateTime().AsTime())
		if err != nil {
			return err
		}
		f.Principal = author

		// the knowledge base may get another name
		f.Document = f.GetDocument()[strings.LastIndexByte(f.GetDocument(), '/')+1:]
		line, err := protojson.Marshal(f)
		if err != nil {
			return err
		}
		lines = append(lines, line)
	}
	return w.Feedback(lines)
}

// Feedback implements archive.Sink. It validates the feedback like a request, and adds it to the plan.
func (im *importer) Feedback(text archive.Feedback) error {
	f := &v1.Feedback{}
	if protojson.Unmarshal(text, f) != nil {
		return rpc.Invalid(apierror.ReasonArchiveInvalid, "data", "The archive contains invalid feedback.")
	}
	if err := im.Validate(f); err != nil || im.checked {
		return err
	}
	line, err := json.Marshal(planLine{Feedback: text})
	if err != nil {
		return err
	}
	_, err = im.plan.Write(append(line, '\n'))
	return err
}

// addFeedback adds planned feedback.
func (im *importer) addFeedback(uid string, text json.RawMessage) error {
	f := &v1.Feedback{}
	if err := protojson.Unmarshal(text, f); err != nil {
		return err
	}
	author, err := im.holders.importAuthor(im.ctx, im.Backend, f.GetPrincipal())
	if err != nil {
		return err
	}
	f.Principal = author

	_, err = im.ask(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_GiveFeedback{
				GiveFeedback: &nodev1.GiveFeedback{Feedback: f, Archived: true},
			},
		},
		"import/"+uid+"/feedback/"+f.GetId(),
	)
	return err
}

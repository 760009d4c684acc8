package client

import (
	"errors"
	"slices"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Attach is an edit function for [KB.Ask] that attaches a file to the question. [History] passes it on to follow-ups.
func Attach(name string, content []byte) func(*granaryv1.AskRequest) {
	return func(r *granaryv1.AskRequest) {
		r.Attachments = append(r.Attachments, &granaryv1.Attachment{Name: name, Content: content})
	}
}

// forFollowUps returns the files of a request as its follow-ups send them.
func forFollowUps(r *granaryv1.AskRequest) (out []*granaryv1.Attachment) {
	for _, a := range r.GetAttachments() {
		if !a.GetBestEffort() { // the others belong to earlier answers
			out = append(out, &granaryv1.Attachment{
				Name:       a.GetName(),
				MediaType:  a.GetMediaType(),
				Content:    a.GetContent(),
				Text:       a.GetText(),
				BestEffort: true,
			})
		}
	}
	return out
}

// nameLostFiles adds the names of the files that an answer has read and that the request lacks, as after the answer was
// restored from JSON. The server then says that it has left them out, and keeps what the history quotes from reviewers.
func nameLostFiles(r *granaryv1.AskRequest, a *Answer) {
	if len(a.attachments) > 0 {
		return
	}

	for _, h := range a.Hits {
		hasName := func(file *granaryv1.Attachment) bool { return file.GetName() == h.GetDisplayName() }
		if h.GetAttachment() != "" && !slices.ContainsFunc(r.GetAttachments(), hasName) {
			r.Attachments = append(r.Attachments, &granaryv1.Attachment{Name: h.GetDisplayName(), BestEffort: true})
		}
	}
}

// CheckAttachments fails if a message has the passages of an answer, but none from the files of its request. Servers up
// to 0.7.0 ignore attachments. [KB.Ask] makes this check itself.
func CheckAttachments(r *granaryv1.AskRequest, m *granaryv1.AskResponse) error {
	isAttached := func(h *granaryv1.Hit) bool { return h.GetAttachment() != "" }
	if m.GetFound() == nil || len(forFollowUps(r)) == 0 || slices.ContainsFunc(m.GetFound().GetHits(), isAttached) {
		return nil
	}
	return errors.New("the server is too old for attachments; upgrade it")
}

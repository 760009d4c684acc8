package client

import (
	"testing"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAFollowUpResendsAFileOrElseNamesIt_L11(t *testing.T) {
	var first granaryv1.AskRequest
	Attach("bill.txt", []byte("412 euros"))(&first)
	hits := []*granaryv1.Hit{{Attachment: "a1", DisplayName: "bill.txt"}, {DisplayName: "travel.md"}}

	for want, answer := range map[string]*Answer{
		"412 euros": {Hits: hits, attachments: forFollowUps(&first)},
		"":          {Hits: hits}, // restored from JSON
	} {
		var third granaryv1.AskRequest
		History(answer, &Answer{Hits: hits})(&third)

		files := third.GetAttachments()
		if len(files) != 1 {
			t.Fatalf("got %v, want one file", files)
		}
		if f := files[0]; f.GetName() != "bill.txt" || !f.GetBestEffort() || string(f.GetContent()) != want {
			t.Errorf("got %v, want the content %q", f, want)
		}
	}
}

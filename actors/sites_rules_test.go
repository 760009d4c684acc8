package actors_test

import (
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestChangedSelectorsExtractUnchangedPagesAgain_K4(t *testing.T) {
	t.Parallel()
	bubble(t, setup{}, func(t *testing.T, w *world) {
		c := w.created("notes")
		c.follow(0)
		w.web.set("/a", "<html><p>alpha one")
		exclude := func(selector string) error {
			_, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_UpdateConnector{UpdateConnector: &granaryv1.UpdateConnectorRequest{
				Connector:  &granaryv1.Connector{Name: "knowledgeBases/notes/connectors/web", Settings: map[string]string{"exclude_selector": selector}},
				UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"settings"}}}}})
			return err
		}
		c.wantRun("first", c.sync(false), outcome{added: 1}, "")
		if exclude("p[") == nil {
			t.Error("an invalid selector was accepted")
		}
		for _, selector := range []string{".banner", ""} {
			if err := exclude(selector); err != nil {
				t.Fatal(err)
			}
			c.wantRun("after "+selector, c.sync(false), outcome{changed: 1}, "")
			c.wantRun("again", c.sync(false), outcome{unchanged: 1}, "")
		}
	})
}

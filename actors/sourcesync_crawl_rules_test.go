package actors_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/parse"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestChangedSelectorsExtractUnchangedPagesAgain_K4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.createSite(0)
		env.web.set("/a", "<html><p>alpha one")
		exclude := func(selector string) error {
			_, err := c.call(
				&nodev1.KnowledgeBaseCall{
					Operation: &nodev1.KnowledgeBaseCall_UpdateConnector{
						UpdateConnector: &granaryv1.UpdateConnectorRequest{
							Connector: &granaryv1.Connector{
								Name:     "knowledgeBases/notes/connectors/web",
								Settings: map[string]string{"exclude_selector": selector},
							},
							UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"settings"}}},
					},
				},
			)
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

func TestBlocksThatRepeatAcrossASiteAreIndexedOnce_K4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		const pages, banner = 15, "Our spring fair opens on Saturday, with free coffee for every visitor."
		c := env.createKB("notes")
		c.createSite(0)
		for n := range pages {
			env.web.set(fmt.Sprint("/", n), fmt.Sprintf("<html><p>Lamp %d<div>%s</div>", n, banner))
		}
		c.wantRun("first", c.sync(false), outcome{added: pages}, "")
		env.web.set("/7", "<html><div>"+banner+"</div><p>Lamp 7 is sold out")
		c.wantRun("second", c.sync(false), outcome{changed: 1, unchanged: pages - 1}, "")
		mediaTypes, all := make(map[string]string), ""
		for _, e := range env.events("notes") {
			var added kb.DocumentAdded
			if e.Type == added.Type() && json.Unmarshal(e.Data, &added) == nil {
				mediaTypes["/"+added.Name] = added.MediaType
			}
		}
		for path, mediaType := range mediaTypes {
			parsed, err := parse.Parse(t.Context(), parse.FromBytes(path, mediaType, []byte(env.web.pages[path])))
			if asked, _ := env.web.count(path); err != nil || asked != 2 {
				t.Fatalf("%s was requested %d times in two runs: %v", path, asked, err)
			}
			all += parsed.Text
		}
		if strings.Count(all, banner) != 1 || strings.Count(all, "Lamp") != pages {
			t.Errorf("the pages have the text %q", all)
		}
	})
}

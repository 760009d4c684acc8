package cli

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestReindexOffersToKeepTheModel_N4(t *testing.T) {
	for name, c := range map[string]struct {
		env         testEnv
		switchesTo  string
		asks, keeps bool
	}{
		"keep":       {testEnv{terminal: true, stdin: "y\n"}, "local", true, true},
		"switch":     {testEnv{terminal: true, stdin: "\n"}, "local", true, false},
		"same model": {testEnv{terminal: true, stdin: "y\n"}, "", false, false},
		"script":     {testEnv{stdin: "y\n"}, "local", false, false},
	} {
		k := &granaryv1.KnowledgeBase{ReindexModel: c.switchesTo}
		f := &fake{answer: func(req proto.Message) (proto.Message, error) {
			if _, ok := req.(*granaryv1.GetKnowledgeBaseRequest); ok {
				return &granaryv1.GetKnowledgeBaseResponse{KnowledgeBase: k}, nil
			}
			return &granaryv1.RebuildKnowledgeBaseResponse{KnowledgeBase: k}, nil
		}}

		r := granary(t, f.serve(t, false), c.env, "kb", "reindex", "handbook")
		wantCode(t, r, 0)
		keeps := got[*granaryv1.RebuildKnowledgeBaseRequest](f)[0].GetRechunk()
		if keeps != c.keeps || strings.Contains(r.stderr, "[y/N]") != c.asks {
			t.Errorf("%s: rechunk is %t after %q", name, keeps, r.stderr)
		}
	}
}

func TestPrepareKeepsAFieldThatWasHiddenMeanwhile_M7(t *testing.T) {
	f := &fake{answer: func(req proto.Message) (proto.Message, error) {
		fields := &granaryv1.FieldsConfig{NextHidden: new("cost")}
		k := &granaryv1.KnowledgeBase{Name: "knowledgeBases/shop", Config: &granaryv1.Config{Fields: fields}}
		if _, ok := req.(*granaryv1.GetKnowledgeBaseRequest); ok {
			fields.Hidden = new("supplier")
			return &granaryv1.GetKnowledgeBaseResponse{KnowledgeBase: k}, nil
		}

		k.Records = &granaryv1.RecordStatus{UnpreparedCount: 1}
		return &granaryv1.UpdateKnowledgeBaseResponse{KnowledgeBase: k}, nil
	}}

	r := granary(t, f.serve(t, false), testEnv{}, "kb", "update", "shop", "--hidden-fields", "cost", "--prepare")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "nothing was hidden")
	if updates := got[*granaryv1.UpdateKnowledgeBaseRequest](f); len(updates) != 1 {
		t.Errorf("the updates are %v, want only the preparation", updates)
	}
}

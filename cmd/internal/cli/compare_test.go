package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestCompareTellsWhatGotBetterAndWorse_N3(t *testing.T) {
	hits := map[string][2]string{ // as of revision 7, and now
		"rose":   {"other right", "right"},
		"came":   {"", "other right"},
		"fell":   {"right", "other right"},
		"went":   {"right", "other"},
		"stayed": {"right", "right other"},
		"open":   {"right", "other"},
		"outage": {"right", ""},
	}
	f := &fake{answer: func(req proto.Message) (proto.Message, error) {
		r := req.(*granaryv1.SearchRequest)
		res, side := &granaryv1.SearchResponse{CurrentRevision: 9}, 1
		if r.GetAsOfRevision() == 7 {
			side = 0
		}
		if !r.GetTrial() || r.GetRetrieval().GetTopN() != 3 || (r.GetRetrieval().Mode != nil) != (side == 0) {
			t.Errorf("asked %v", r)
		}
		if r.GetQuery() == "outage" {
			res.FallbackUsed = "keyword_search"
		}
		for text := range strings.FieldsSeq(hits[r.GetQuery()][side]) {
			res.Hits = append(res.Hits, &granaryv1.Hit{Document: resource.DocName("hall", text), Text: text})
		}
		return res, nil
	}}
	file, server := filepath.Join(t.TempDir(), "questions.csv"), f.serve(t, false)
	if err := os.WriteFile(
		file,
		[]byte("question,phrase\nrose,right\ncame,right\nfell,right\nwent,right\nstayed,right\nopen,\noutage,right\n"),
		0o600,
	); err != nil {
		t.Fatal(err)
	}
	args := []string{"kb", "compare", "hall", "7,mode=keyword", "--top", "3", "--questions", file}
	r := granary(t, server, testEnv{}, args...)
	wantCode(t, r, cmdutil.ExitOK)
	wantContains(
		t,
		output.OneLine(r.stdout),
		"worse 1 2 right other fell",
		"worse 1 - right other went",
		"better 2 1 other right rose",
		"better - 2 - other came",
		"7: 2 worse, 2 better, 1 changed, 1 unsure, 1 same",
		"mean reciprocal rank 0.700 → 0.600",
	)
	wantCode(t, granary(t, server, testEnv{}, append(args, "--fail-if-worse")...), cmdutil.ExitFailed)
	for _, side := range []string{"yesterday", "0", "generation=", "model=other", "mode=fast", "speed=1"} {
		wantCode(t, granary(t, server, testEnv{}, "kb", "compare", "hall", side), cmdutil.ExitUsage)
	}
}

func TestARestoreErasesOnlyWhenConfirmed_N3(t *testing.T) {
	f := &fake{answer: func(req proto.Message) (proto.Message, error) {
		if !req.(*granaryv1.RestoreKnowledgeBaseRequest).GetValidateOnly() {
			t.Errorf("asked %v", req)
		}
		return &granaryv1.RestoreKnowledgeBaseResponse{}, nil
	}}
	server := f.serve(t, false)
	wantCode(t, granary(t, server, testEnv{}, "kb", "restore", "hall", "7", "--delete-newer"), cmdutil.ExitUsage)
	wantCode(
		t,
		granary(t, server, testEnv{}, "kb", "restore", "hall", "7", "--delete-newer", "--dry-run"),
		cmdutil.ExitOK,
	)
}

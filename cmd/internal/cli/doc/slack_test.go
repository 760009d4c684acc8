package doc

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestAnExtractedSlackExportGetsNames_K4(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"users.json":           {Data: []byte(`[{"id":"U1","team_id":"T","profile":{"real_name":"Night Shift"}}]`)},
		"mill/2024-03-01.json": {Data: []byte(`[{"text":"ask <@U1>"}]`)},
	}); err != nil {
		t.Fatal(err)
	}
	var set sourceSet
	set.expand([]string{dir}, nil, true)
	data, err := set.list[0].read()
	if size, _ := set.list[0].size(); err != nil || !strings.Contains(string(data),
		"U1|Night Shift") || size != int64(len(data)) {
		t.Errorf("%s of size %d: %v", data, size, err)
	}
}

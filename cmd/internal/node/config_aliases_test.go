package node

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestFormerNamesOfSettingsStillWork_I5(t *testing.T) {
	const former = `# A comment.
---
answers: {at_once: 3, "silence": 7s}
breakers:
  external_api:reranking: &limit
    at_once: 8
  bucket: {<<: *limit}
cluster:
  way_back: 2h
`
	want := Config{
		Answers:  AnswersConfig{Concurrency: 3, IdleTimeout: 7 * time.Second},
		Cluster:  ClusterConfig{RollbackWindow: 2 * time.Hour},
		Breakers: map[string]BreakerConfig{"external_api:reranking": {AtOnce: 8}, "bucket": {AtOnce: 8}},
	}
	for _, text := range []string{former, strings.NewReplacer("at_once", "concurrency", "silence", "idle_timeout", "way_back", "rollback_window").Replace(former)} {
		var got Config
		if err := decodeConfig([]byte(text), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s\n%+v, %v", text, got, err)
		}
	}
	for text, valid := range map[string]bool{
		"":                                      true,
		"# Only a comment.\n":                   true,
		"---\n":                                 true,
		"%YAML 1.2\n---\ndev: true\n":           true,
		"answers: {at_once: 1, concurrency: 2}": false,
		"cluster: {silence: 1s}":                false,
	} {
		if err := decodeConfig([]byte(text), new(Config)); (err == nil) != valid {
			t.Errorf("%q: %v", text, err)
		}
	}
}

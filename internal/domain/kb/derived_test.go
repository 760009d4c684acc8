package kb_test

import (
	"errors"
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/kb"
)

// derive gives the newest source of document "a" derived text, and returns the blobs that became garbage.
func (env *testEnv) derive(blob string) []string {
	before := env.k.Document("a")
	env.do(env.k.Documents.Derive("a", before.Source.Blob, blob))
	return kb.GarbageBetween(before, env.k.Document("a")).Blobs
}

func TestDerivedTextLastsAsLongAsItsSource_K8(t *testing.T) {
	env := active(t)
	env.version("first", kb.StateReady)
	source := env.k.Document("a").Source.Blob

	env.derive("one part")
	if garbage := env.derive("two parts"); !slices.Equal(garbage, []string{"one part"}) {
		t.Errorf("garbage after a second save: %q", garbage)
	}

	// The first version stays searchable, and may be reindexed.
	env.version("second", kb.StateFailed)
	for _, k := range []*kb.KB{env.k, env.fold(), env.restored()} {
		if got := k.Document("a").DerivedBlob(source); got != "two parts" {
			t.Errorf("beside a failed version, the derived text is in %q", got)
		}
	}

	before := env.k.Document("a")
	env.version("third", kb.StateReady)
	after := env.k.Document("a")
	if after.Derived != nil || !slices.Contains(kb.GarbageBetween(before, after).Blobs, "two parts") {
		t.Errorf("the derived text outlives its source: %+v", after.Derived)
	}
	if _, err := env.k.Documents.Derive("a", source, "late"); !errors.Is(err, kb.ErrStale) {
		t.Errorf("text of a replaced source: %v", err)
	}
}

func TestAVersionWithTheSameBytesInheritsDerivedText_K8(t *testing.T) {
	env := active(t)
	env.version("first", kb.StateReady)
	env.derive("transcript")
	before := env.k.Document("a")

	env.add(kb.AddRequest{ID: "a", Source: inline(env, "first"), OnDuplicate: kb.DuplicateNewVersion})
	after := env.bring("a", kb.StateReady)

	if after.Source.Blob == before.Source.Blob || after.DerivedBlob(after.Source.Blob) != "transcript" {
		t.Errorf("source %q has %+v", after.Source.Blob, after.Derived)
	}
	if garbage := kb.GarbageBetween(before, after).Blobs; !slices.Equal(garbage, []string{before.Source.Blob}) {
		t.Errorf("garbage: %q", garbage)
	}
}

func TestErasureCoversTheDerivedTextOfAllVersions_K8(t *testing.T) {
	env := active(t).keepVersions()
	env.version("first", kb.StateReady)
	env.derive("first transcript")
	env.version("second", kb.StateReady)
	env.derive("second transcript")

	env.apply(&kb.DocumentDeleteRequested{ID: "a"})

	d := env.k.Document("a")
	erased := d.Deletion().Garbage.Blobs
	if !slices.Contains(erased, "first transcript") || !slices.Contains(erased, "second transcript") {
		t.Errorf("the erasure covers %q", erased)
	}
	if _, err := env.k.Documents.Derive("a", d.Source.Blob, "late"); !errors.Is(err, kb.ErrStale) {
		t.Errorf("text of a deleted document: %v", err)
	}
}

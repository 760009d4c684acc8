package embed

import (
	"runtime"
	"slices"
	"testing"
)

const (
	question  = "how do I bring back the behaviour of an older release?"
	paragraph = `A knowledge base is a place where a team keeps what it knows. Documents are cut into passages of
		about a hundred words, and each passage becomes a vector. A question becomes one as well, and the passages
		whose vectors are nearest answer it. Words still matter: names, numbers and error codes are found by them.`
	batch = 8 // passages
)

// BenchmarkEmbed runs the built-in models side by side on the same texts, of which nothing is
// known but the words. Both together are what a new question in English costs. The time is
// that of the processor, which a busy machine disturbs less than the clock.
func BenchmarkEmbed(b *testing.B) {
	first, former, second := NewBuiltin(1), NewLegacy(1), NewRescorer()
	in, passages := Input{Text: question}, slices.Repeat([]Input{{Text: paragraph}}, batch)
	lines := slices.Repeat([]Input{in}, batch)
	firstQuestion := func() error { _, err := first.Query(b.Context(), in); return err }
	secondQuestion := func() error {
		if !second.SupportsQuery(in) {
			b.Fatal("not taken for English")
		}
		_, err := second.Query(b.Context(), in.Text)
		return err
	}
	for _, c := range []struct {
		name  string
		texts int
		run   func() error
	}{
		{"question/first", 1, firstQuestion},
		{"question/second", 1, secondQuestion},
		{"question/both", 1, func() error {
			if err := firstQuestion(); err != nil {
				return err
			}
			return secondQuestion()
		}},
		{"question/former", 1, func() error { _, err := former.Query(b.Context(), in); return err }},
		{"passage/first", batch, func() error { _, err := first.Passages(b.Context(), passages); return err }},
		{"line/alone", 1, func() error { _, err := first.Passages(b.Context(), lines[:1]); return err }},
		{"line/together", batch, func() error { _, err := first.Passages(b.Context(), lines); return err }},
		{"passage/second", 1, func() error { _, err := second.Passage(b.Context(), paragraph); return err }},
		{"passage/former", batch, func() error { _, err := former.Passages(b.Context(), passages); return err }},
	} {
		b.Run(c.name, func(b *testing.B) { measure(b, c.texts, c.run) })
	}
}

func measure(b *testing.B, texts int, run func() error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := run(); err != nil { // loads the model
		b.Fatal(err)
	}
	before := threadCPU()
	for b.Loop() {
		if err := run(); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric((threadCPU()-before).Seconds()*1000/float64(b.N*texts), "cpu-ms/text")
}

package actors_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

// C3: an estimate predicts a draft's processing time for any number and size of documents. It samples a few
// texts while the node has no measurements, and uses the measurements afterwards.
func TestC3_EstimatePredictsProcessingTime(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		for name, takes := range map[string]func(o op) time.Duration{
			"Parse":      func(op) time.Duration { return 5 * time.Millisecond },
			"PutChunks":  func(op) time.Duration { return 3 * time.Millisecond },
			"Passages":   func(o op) time.Duration { return time.Duration(20+5*o.texts) * time.Millisecond },
			"PutVectors": func(op) time.Duration { return 4 * time.Millisecond },
		} {
			env.faults.on(name, func(o op, do func() error) error {
				time.Sleep(takes(o))
				return do()
			})
		}
		c := env.createKB("notes")
		for n, set := range [][]int{{100}, {3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3}, {300}, {150, 90, 60}, {2}, {20, 1, 30, 4, 5, 60, 7, 8, 90, 10}} {
			draft := fmt.Sprint("d", n)
			if err := c.newDraft(draft, 0); err != nil {
				t.Fatal(err)
			}
			for i, chunks := range set {
				c.draftAdd(draft, fmt.Sprintf("%s-%d", draft, i), paragraphs(100*n+i, chunks))
			}
			e := c.estimate(draft)
			start := time.Now()
			if _, err := c.call(commitDraft(c, draft)); err != nil {
				t.Fatal(err)
			}
			for i := range set {
				c.ready(fmt.Sprintf("%s-%d", draft, i))
			}
			took, said := time.Since(start), e.GetProcessingTime().AsDuration()
			most := .1
			if n == 5 { // the order of many different documents is unpredictable
				most = .2
			}
			if off := float64(said)/float64(took) - 1; math.Abs(off) > most {
				t.Errorf("documents of %v chunks took %v, the estimate said %v (%+.0f %%)", set, took, said, 100*off)
			}
			if guessed := e.GetProcessingTimeGuessed(); n == 0 && !guessed || n > 1 && guessed {
				t.Errorf("documents of %v chunks: guessed is %t", set, guessed)
			}
		}
	})
}

// C3: the first file of each type is parsed twice, to time it without the parser's startup. A slow file is
// parsed only once.
func TestC3_EstimateParsesASlowFileOnlyOnce(t *testing.T) {
	t.Parallel()
	for takes, times := range map[time.Duration]int{time.Second: 2, time.Minute: 1} {
		withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
			env.faults.on("Parse", func(_ op, do func() error) error {
				time.Sleep(takes)
				return do()
			})
			c := env.createKB("notes")
			if err := c.newDraft("d", 0); err != nil {
				t.Fatal(err)
			}
			c.draftAdd("d", "a", paragraphs(1, 3))
			for c.estimate("d").GetPendingCount() > 0 {
				time.Sleep(time.Second)
			}
			if n := env.faults.count("Parse"); n != times {
				t.Errorf("read %d times, want %d, where that takes %v", n, times, takes)
			}
		})
	}
}

// paragraphs returns a text of n unique chunks of equal length.
func paragraphs(of, n int) string {
	var b strings.Builder
	for i := range n {
		for word := range 25 {
			fmt.Fprintf(&b, "word%04dx%04dx%02d ", of, i, word)
		}
		b.WriteString("end.\n\n")
	}
	return b.String()
}

package actors_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
)

// A knowledge base that another node reads from its journal shows the same times, and so
// has the same ETag: they have no more digits than stores keep.
func TestTimesAreWhatStoresKeep_A4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		time.Sleep(1234567 * time.Nanosecond)
		c := env.createKB("notes")
		c.mustAdd("a", page("alpha", 1))
		d := c.ready("a")
		k, err := c.describe()
		if err != nil {
			t.Fatal(err)
		}
		for name, at := range map[string]*timestamppb.Timestamp{"knowledge base": k.GetCreateTime(), "document": d.GetCreateTime()} {
			if n := at.GetNanos(); n == 0 || n%1000 != 0 {
				t.Errorf("%s was made at %v", name, at.AsTime())
			}
		}
	})
}

package actors_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
)

// Timestamps have the precision of the stores, so a knowledge base that is reloaded from its journal has
// the same times and the same ETag.
func TestTimestampsHaveTheStoresPrecision_A4(t *testing.T) {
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

//go:build unix

package auditchain_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/auditchain"
)

// A store that was rolled back as a whole is consistent. Only a known later checkpoint reveals the
// rollback.
func TestI1_KnownCheckpointDetectsARolledBackStore(t *testing.T) {
	each(t, func(env *testEnv) {
		env.fill()
		env.save()
		env.events("kb", "handbook", 1)
		known := env.checkpoint()
		expect := fmt.Sprintf("%d:%x", known.Number, auditchain.HashOf(known))
		read := func() *auditchain.Report {
			r, err := auditchain.Read(bytes.NewReader(env.export(true)), env.signer.Public())
			check(env, err)
			return r
		}
		r := read()
		if r.Expect(expect); !r.OK() {
			env.Fatal(r.Problems)
		}
		if r.Expect(strings.ToUpper(expect)); !r.OK() {
			env.Fatal(r.Problems)
		}
		env.restore()
		if r = read(); !r.OK() {
			env.Fatal(r.Problems)
		}
		if r.Expect(expect); r.OK() || r.Problems[0].Seq != known.Number {
			env.Fatal("nothing is noticed")
		}
		for _, bad := range []string{"", "4", "x:y"} {
			r := read()
			if r.Expect(bad); r.OK() {
				env.Errorf("%q was taken for a checkpoint", bad)
			}
		}
	})
}

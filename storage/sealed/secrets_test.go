//go:build unix

package sealed_test

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
)

func constantSecret(value string) func() ([]byte, error) {
	return func() ([]byte, error) { return []byte(value), nil }
}

// inDump reports whether bytes are stored in plain, in hex or in base64.
func inDump(dump, secret []byte) bool {
	return bytes.Contains(dump, secret) || bytes.Contains(dump, []byte(hex.EncodeToString(secret))) ||
		bytes.Contains(dump, []byte(base64.RawStdEncoding.EncodeToString(secret[:len(secret)/3*3])))
}

// I2: server secrets are encrypted with the master key, and a master key rotation rewraps them.
func TestI2_SecretsOfServersAreSealed(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *testEnv) {
		file := newKeysFile(t)
		s := w.openOver(t, w.inner(t), sealed.Config{Master: file.read(t), SingleNode: true})
		writeFixture(t, s, "acme", "k")
		want := map[string]string{"one": "a secret that was made just now", "other": "a pepper that was made just now "}
		for name, value := range want {
			for _, make := range []string{value, "never"} {
				if got, err := s.Secret(t.Context(), name, constantSecret(make)); err != nil || string(got) != value {
					t.Fatalf("%s: %q, %v", name, []byte(got), err)
				}
			}
		}
		if _, err := s.Secret(
			t.Context(),
			"third",
			func() ([]byte, error) { return nil, errors.New("no luck") },
		); err == nil {
			t.Error("a secret that could not be made")
		}
		list, err := s.List(t.Context(), "", 1)
		if err != nil || len(list) != 1 || list[0].Tenant != storeapi.StoreKeys {
			t.Errorf("operators see %+v, %v", list, err)
		}

		old, _ := file.load(t.Context())
		fresh, err := sealed.NewMasterKey()
		check(t, err)
		file.set(append(bytes.Clone(fresh), old...))
		done, err := s.RotateMaster(t.Context(), 0)
		if err != nil || done.Wrapped != 2 || !done.Complete { // the store keys and acme's; secrets are not counted
			t.Fatalf("rotated the master key: %+v, %v", done, err)
		}
		check(t, s.Close())
		inner := w.inner(t)
		s = w.openOver(t, inner, sealed.Config{Master: fixed(t, fresh), SingleNode: true})
		for name, value := range want {
			if got, err := s.Secret(t.Context(), name, constantSecret("never")); err != nil || string(got) != value {
				t.Errorf("%s under the new master key: %q, %v", name, []byte(got), err)
			}
		}
		if s.Stats().Failures() != 0 {
			t.Errorf("counted %+v", s.Stats())
		}
		w.exec(
			t,
			`UPDATE tenant_keys SET wrapped = (SELECT wrapped FROM tenant_keys WHERE tenant = '#secret:one') WHERE tenant = '#secret:other'`,
		)
		if _, err := s.Secret(t.Context(), "other", constantSecret("never")); !errors.Is(err, storeapi.ErrCorrupt) {
			t.Errorf("a secret in another's place: %v", err)
		}
		if s.Stats().Keys != 1 {
			t.Errorf("counted %+v", s.Stats())
		}
		check(t, s.Close())
		dump := w.dump(t)
		for _, value := range want {
			if inDump(dump, []byte(value)) {
				t.Errorf("%q is in plain", value)
			}
		}
	})
}

// I2: nodes that start concurrently all get the same secret, which one of them generated.
func TestI2_NodesThatStartAtOnceShareSecrets(t *testing.T) {
	w := newPostgresEnv(t)
	got := make([]string, 8)
	nodes := make([]*sealed.Store, len(got))
	for i := range nodes {
		nodes[i] = w.openOver(t, w.inner(t), sealed.Config{})
	}
	var wg sync.WaitGroup
	for i := range got {
		wg.Go(func() {
			value, err := nodes[i].Secret(t.Context(), "pepper", constantSecret(fmt.Sprint("made by ", i)))
			if got[i] = string(value); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for _, value := range got {
		if value != got[0] || value == "" {
			t.Errorf("got %q, and %q", value, got)
		}
	}
}

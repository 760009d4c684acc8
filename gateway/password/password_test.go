package password

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/fair"
)

func TestGuessablePasswordsAreRejected_M6(t *testing.T) {
	for text, isWeak := range map[string]bool{
		"":                             true,
		"k7#Vq2!xZ9p":                  true, // 11 characters
		"Password1234!":                true,
		"passwordpassword":             true,
		"123456789012":                 true,
		"qwertyuiopasdfgh":             true,
		"aaaaaaaaaaaaaaab":             true,
		"1qaz2wsx3edc":                 true,
		"ada.lovelace@example.com":     true,
		"Granary-Acme-2026":            true,
		"administrator":                true,
		"Administrator2026!":           true,
		"4dm1n1str4t0r":                true,
		"Administrateur1":              true,
		"P@ssw0rd1234":                 true,
		"P@$$w0rd!P@$$w0rd":            true,
		"Passw0rd#73910458226":         true,
		"Welcome2Acme!!":               true,
		"W3lc0me@12345":                true,
		"Summer2026!!!":                true,
		"adminpassword1":               true,
		"iloveyouforever":              true,
		"Jennifer1987!":                true,
		"P.a.s.s.w.o.r.d":              true,
		"responsibility":               true,
		"Qwerty123!@#":                 true,
		"L0vel@ce-2026!":               true,
		strings.Repeat("a", 255) + "b": true,
		"maple drum canyon":            false,
		"Tr4in-Violet-Spoon9":          false,
		"öljy sieni kätkö":             false,
		"紫色大象喜欢在屋顶上吃面条": false,
		"k7#Vq2!xZ9pw":                 false,
		"correct horse battery staple": false,
		"угол дыня парус":              false,
		"739104582266107":              false,
	} {
		err := Check("password", text, "acme", "ada.lovelace@example.com")
		if apierror.Is(err, apierror.ReasonPasswordWeak) != isWeak || !isWeak && err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestAHashMatchesOnlyItsPasswordUnderItsPepper_M6(t *testing.T) {
	h, secret := NewHasher([]byte("pepper")), strings.Repeat("long ", 40)
	hash, err := h.Hash(t.Context(), secret)
	if again, _ := h.Hash(t.Context(), secret); err != nil || again == hash {
		t.Fatalf("the hashes %q and %q have the same salt, or %v", hash, again, err)
	}

	for _, c := range []struct {
		hasher         *Hasher
		password, hash string
		want           bool
	}{
		{h, secret, hash, true},
		{h, strings.TrimSpace(secret), hash, false},
		{h, "", "", false},
		{NewHasher([]byte("other")), secret, hash, false},
	} {
		if got, err := c.hasher.Matches(t.Context(), c.password, c.hash); got != c.want || err != nil {
			t.Errorf("%q and %q: %t, %v", c.password, c.hash, got, err)
		}
	}
}

func TestHashingWaitsForAFreeSlotOfItsTenant_M6_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := NewHasher([]byte("pepper"))
		hashFor := func(tenant string) error {
			_, err := h.Hash(fair.WithTenant(t.Context(), tenant), "any")
			return err
		}
		occupy := func(turns int) {
			for range turns {
				turn, _ := h.queue.Enter(t.Context(), "noisy")
				turn.TryAcquire()
			}
		}

		occupy(maxWaitingPerTenant - 1)
		if err := hashFor("noisy"); !apierror.Is(err, apierror.ReasonUnavailable) {
			t.Errorf("without a slot: %v", err)
		}

		occupy(1)
		if err := hashFor("noisy"); !apierror.Is(err, apierror.ReasonBusy) {
			t.Errorf("with a full queue: %v", err)
		}
		if err := hashFor("quiet"); err != nil {
			t.Errorf("another tenant: %v", err)
		}
	})
}

func TestATeamCanSignInAtOnce_M6_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := NewHasher([]byte("pepper"))

		var signIns sync.WaitGroup
		for range 2 * maxConcurrentHashes {
			signIns.Go(func() {
				if _, err := h.Hash(fair.WithTenant(t.Context(), "acme"), "any"); err != nil {
					t.Error(err)
				}
			})
		}
		signIns.Wait()
	})
}

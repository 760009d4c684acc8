package secondfactor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"
)

func TestACodeMatchesOnlyItsKeyNearItsTime_M8(t *testing.T) {
	ada := Codes{Pepper: []byte("pepper"), Member: "ada"}
	secret, shown := setupWithID(t, ada, "id"), time.Unix(3_000_000, 0)
	code, err := totp.GenerateCode(secret, shown)
	if err != nil {
		t.Fatal(err)
	}

	for late, want := range map[time.Duration]int64{-31: 0, -30: 100_000, 0: 100_000, 59: 100_000, 60: 0} {
		if got := ada.Step("id", code[:3]+" "+code[3:], shown.Add(late*time.Second)); got != want {
			t.Errorf("%d s late: step %d, want %d", late, got, want)
		}
	}

	bob, elsewhere := Codes{Pepper: ada.Pepper, Member: "bob"}, Codes{Pepper: []byte("other"), Member: "ada"}
	if ada.Step("other", code, shown)+bob.Step("id", code, shown)+elsewhere.Step("id", code, shown) != 0 {
		t.Error("the code matches another key")
	}
}

// setupWithID returns the secret that an app would read from the URI of a key.
func setupWithID(t *testing.T, c Codes, id string) string {
	key, err := totp.Generate(totp.GenerateOpts{Issuer: "Granary", AccountName: "ada", Secret: c.key(id)})
	if err != nil {
		t.Fatal(err)
	}
	return key.Secret()
}

func TestRecoveryCodesAreReadAsPeopleTypeThem_M8(t *testing.T) {
	ada := Codes{Pepper: []byte("pepper"), Member: "ada"}
	codes, digests := ada.NewRecoveryCodes()
	if len(slices.Compact(slices.Sorted(slices.Values(digests)))) != 10 {
		t.Fatalf("the digests: %v", digests)
	}

	typed := " " + strings.ToUpper(strings.ReplaceAll(codes[3], "-", " "))
	if ada.RecoveryDigest(typed) != digests[3] || ada.RecoveryDigest("123456") != "" {
		t.Errorf("%q is not %q, or an app's code counts as a recovery code", typed, codes[3])
	}
}

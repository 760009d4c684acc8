package content

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
)

func TestTheLargestUploadsTokenFitsItsField(t *testing.T) {
	s := uploadSealer{caller.Secret(strings.Repeat("k", 32))}
	p := caller.Principal{Tenant: strings.Repeat("t", 63), Subject: strings.Repeat("s", 256)}
	now := time.Now()
	u := s.start(p, now)
	for range settings.DefaultFileBytes / minPartBytes {
		u.Parts = append(u.Parts, newPart(storeapi.BlobInfo{ID: uuid.NewString(), Size: minPartBytes}))
	}
	token, err := s.seal(u)
	if err != nil || len(token) > 65536 {
		t.Fatalf("%d bytes, %v", len(token), err)
	}
	t.Logf("%d parts make a token of %d bytes", len(u.Parts), len(token))
	back, err := s.open(p, token, now.Add(uploadTTL-time.Second))
	if err != nil || back.size() != settings.DefaultFileBytes || back.ids()[7] != u.Parts[7].id() {
		t.Errorf("%v", err)
	}
	if _, err := s.open(p, token, now.Add(uploadTTL+time.Second)); !apierror.Is(err, apierror.ReasonUploadInvalid) {
		t.Errorf("a day later: %v", err)
	}
	for _, id := range []string{uuid.NewString(), "not-a-uuid", strings.ToUpper(uuid.NewString()), strings.Repeat("a", 22) + "x"} {
		if got := newPart(storeapi.BlobInfo{ID: id}).id(); got != id {
			t.Errorf("%s became %s", id, got)
		}
	}
}

func TestResumeTokens(t *testing.T) {
	r := resumePoint{UID: uuid.NewString(), Revision: 1 << 60, Progress: "node-1/42"}
	token, err := r.token()
	if err != nil {
		t.Fatal(err)
	}
	if back, err := parseResumeToken(token); err != nil || back != r || len(token) > maxResumeToken {
		t.Errorf("%v %v", back, err)
	}
	r.Progress = strings.Repeat("c", 300)
	if token, err = r.token(); err != nil || len(token) > maxResumeToken {
		t.Errorf("%d bytes, %v", len(token), err)
	}
	for _, bad := range []string{"", "!", "e30", "bnVsbA", "eyJ1IjoieCIsInIiOi0xfQ", token[:20], token + "="} {
		if _, err := parseResumeToken(bad); !apierror.Is(err, apierror.ReasonResumeTokenInvalid) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// twins returns variants that a lenient base64 decoder would read as good.
func twins(good string) []string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	end := len(good) - 1
	last := alphabet[strings.IndexByte(alphabet, good[end])^1]
	return []string{
		good + "\n",
		good[:9] + "\r\n" + good[9:],
		good + "=",
		good[:end] + string(last),
		" " + good,
		strings.NewReplacer("-", "+", "_", "/").Replace(good) + "\n",
	}
}

func FuzzTokensOfClients(f *testing.F) {
	s := uploadSealer{caller.Secret(strings.Repeat("k", 32))}
	p := caller.Principal{Tenant: "acme", Subject: "ada"}
	now := time.Unix(1_700_000_000, 0)
	good, err := s.seal(s.start(p, now))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add("eyJ1IjoieCIsInIiOjF9")
	for _, other := range twins(good) {
		f.Add(other)
	}
	f.Fuzz(func(t *testing.T, token string) {
		if _, err := s.open(p, token, now); err == nil && token != good {
			t.Errorf("%q opens an upload", token)
		}
		if r, err := parseResumeToken(token); err == nil && (r.UID == "" || r.Revision < 0) {
			t.Errorf("%q gives %v", token, r)
		}
	})
}

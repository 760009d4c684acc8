package s3

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// fakeAWS is a transport that answers for STS and the metadata services. It opens no socket.
type fakeAWS struct {
	isDown bool
	issued int
	path   string // of the last request
}

func (f *fakeAWS) RoundTrip(req *http.Request) (*http.Response, error) {
	if f.isDown {
		return nil, errors.New("down")
	}

	f.path = req.URL.Path
	w := httptest.NewRecorder()
	if strings.HasSuffix(f.path, "/api/token") || strings.HasSuffix(f.path, "/security-credentials/") {
		_, _ = w.WriteString("granary")
		return w.Result(), nil
	}

	format := `{"Code": "Success", "AccessKeyId": "key-%d", "SecretAccessKey": "s", "Token": "t", "Expiration": %q}`
	if req.Method == http.MethodPost {
		format = `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>key-%d</AccessKeyId>
			<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>%s</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`
	}
	f.issued++
	_, _ = fmt.Fprintf(w, format, f.issued, time.Now().Add(time.Hour).Format(time.RFC3339))
	return w.Result(), nil
}

func TestARoleIsRenewedAndOutlastsAnOutage_H4(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("made-up"), 0o600); err != nil {
		t.Fatal(err)
	}
	const (
		webToken = "AWS_WEB_IDENTITY_TOKEN_FILE"
		taskURI  = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"
		podURI   = "AWS_CONTAINER_CREDENTIALS_FULL_URI"
		podToken = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"
	)

	for path, env := range map[string]map[string]string{
		"":      {webToken: token},
		"/task": {taskURI: "/task"},
		"/pod":  {podURI: "http://127.0.0.1/pod", podToken: token},

		"/latest/meta-data/iam/security-credentials/granary": nil,
	} {
		for _, name := range []string{webToken, taskURI, podURI, podToken} {
			t.Setenv(name, env[name])
		}

		synctest.Test(t, func(t *testing.T) {
			aws := &fakeAWS{}
			r := newRole(aws)

			for _, step := range []struct {
				minutes time.Duration
				isDown  bool
				want    string
			}{{0, false, "key-1"}, {5, false, "key-1"}, {50, false, "key-2"}, {55, true, "key-2"}, {6, true, ""}, {0, false, "key-3"}} {
				time.Sleep(step.minutes * time.Minute)
				aws.isDown = step.isDown

				got, err := r.current(t.Context())
				if got.AccessKeyID != step.want || (err == nil) != (got.SessionToken == "t") || aws.path != path {
					t.Errorf("%v, %+v: got %v from %q, %v", env, step, got, aws.path, err)
				}
			}
		})
	}
}

func TestAMissingKeyDoesNotFallBackToARole_H4(t *testing.T) {
	none := func() string { return "" }
	for _, kind := range []string{"", KindKeys} {
		if _, err := NewCredentialSource(kind, none, none); !errors.Is(err, ErrNoKey) {
			t.Errorf("kind %q: %v", kind, err)
		}
	}
}

package gateway_test

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
)

const (
	clusterService     = "/granary.v1.ClusterService/"
	encryptionService  = "/granary.v1.EncryptionService/"
	tenantAdminService = "/granary.v1.TenantAdminService/"
	auditAdminService  = "/granary.v1.AuditAdminService/"
)

// isOperatorMethod reports whether a procedure belongs to the operator API.
func isOperatorMethod(procedure string) bool {
	return strings.HasPrefix(procedure, clusterService) || strings.HasPrefix(procedure, encryptionService) ||
		strings.HasPrefix(
			procedure,
			tenantAdminService,
		) || strings.HasPrefix(procedure, "/granary.v1.ErasureAdminService/") ||
		strings.HasPrefix(procedure, auditAdminService) || strings.HasPrefix(procedure, "/granary.v1.BackupService/") ||
		strings.HasPrefix(
			procedure,
			"/granary.v1.BucketService/",
		) || strings.HasPrefix(procedure, "/granary.v1.DoctorService/")
}

// authorityWithKey returns an authority and its private key, to sign tokens that the authority would not
// issue.
func authorityWithKey(t *testing.T) (*auth.Authority, ed25519.PrivateKey) {
	t.Helper()
	text, err := auth.NewKeyPEM()
	if err != nil {
		t.Fatal(err)
	}
	authority, err := auth.FromPEM(text)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return authority, key.(ed25519.PrivateKey)
}

func TestOnlyOperatorsReachTheClusterAPI_B1_A7(t *testing.T) {
	authority, key := authorityWithKey(t)
	s := &fakeCluster{}
	env := start(t, func(c *gateway.Config) { c.Cluster, c.Verifier, c.Operators = s, authority, authority })
	env.auth = authority
	sign := func(audience string, age time.Duration) string {
		now := time.Now().Add(-age)
		text, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{
			"iss": auth.Issuer, "aud": audience, "sub": "olga", "roles": []string{caller.RoleOperator},
			"nbf": now.Unix(), "exp": now.Add(time.Hour).Unix(),
		}).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return "Bearer " + text
	}
	if res, out := env.do(http.MethodPost, clusterService+"GetView", `{}`, "Content-Type", "application/json",
		"Authorization", sign(auth.OperatorAudience, 0)); res.StatusCode != 200 {
		t.Fatalf("the pattern of all refused tokens is not good itself: %d %s", res.StatusCode, out)
	}
	if len(s.calls()) != 1 {
		t.Fatal("the cluster was not asked")
	}
	methods := map[string]string{clusterService + "NoSuchMethod": `{}`}
	for procedure, body := range unaryMethods(t) {
		if isOperatorMethod(procedure) {
			methods[procedure] = body
		}
	}
	if len(methods) < 14 {
		t.Errorf("%d methods", len(methods))
	}
	var first string
	for procedure, body := range methods {
		for name, header := range map[string]string{
			"no token": "", "not a token": "Bearer x", "a tenant's viewer": "Bearer " + env.token("viewer"),
			"a tenant's admin": "Bearer " + env.token("admin"), "expired": sign(auth.OperatorAudience, 2*time.Hour),
			"wrong audience": sign("granary-operators", 0), "audience of tenants": sign(auth.Audience, 0),
		} {
			headers := []string{"Content-Type", "application/json"}
			if header != "" {
				headers = append(headers, "Authorization", header)
			}
			res, out := env.do(http.MethodPost, procedure, body, headers...)
			if res.StatusCode != 401 || res.Header.Get("WWW-Authenticate") != `Bearer realm="granary"` {
				t.Errorf("%s with %s: %d %s", procedure, name, res.StatusCode, out)
			}
			if first == "" {
				first = out
			}
			if out != first {
				t.Errorf("%s with %s answers %s, not %s", procedure, name, out, first)
			}
		}
	}
	if len(s.calls()) != 1 {
		t.Errorf("the cluster was asked %v", s.calls())
	}
}

func TestNoOperatorReachesATenantsAPI_B1_A7(t *testing.T) {
	env := start(t)
	token := env.operatorToken()
	methods := unaryMethods(t)
	methods["/granary.v1.TenantService/NoSuchMethod"] = `{}`
	for procedure, body := range methods {
		if isOperatorMethod(procedure) {
			continue
		}
		if res, out := env.post(
			token,
			procedure,
			body,
		); res.StatusCode != 401 ||
			!strings.Contains(out, apierror.ReasonUnauthenticated) {
			t.Errorf("%s: %d %s", procedure, res.StatusCode, out)
		}
	}
	for _, path := range []string{"/granary.v1.EventService/WatchEvents", "/granary.v1.DocumentService/UploadDocument"} {
		_, out := env.do(
			http.MethodPost,
			path,
			"\x00\x00\x00\x00\x02{}",
			"Content-Type",
			"application/connect+json",
			"Authorization",
			"Bearer "+token,
		)
		if !strings.Contains(out, "unauthenticated") {
			t.Errorf("%s: %q", path, out)
		}
	}
	if n := len(env.grains.all()); n != 0 || env.blobs.count() != 0 {
		t.Errorf("%d calls reached a grain, %d blobs", n, env.blobs.count())
	}
}

func TestClusterMethodsFailOnASingleNode_A7(t *testing.T) {
	env := start(t)
	for procedure, body := range unaryMethods(t) {
		if !strings.HasPrefix(procedure, clusterService) ||
			strings.HasSuffix(procedure, "/GetUsageReport") { // it also works on a single node
			continue
		}
		res, out := env.post(env.operatorToken(), procedure, body)
		if res.StatusCode != 400 || !strings.Contains(out, "failed_precondition") ||
			!strings.Contains(out, "is not part of a cluster") {
			t.Errorf("%s: %d %s", procedure, res.StatusCode, out)
		}
	}
	if res, _ := start(
		t,
		func(c *gateway.Config) { c.Operators = nil },
	).post(
		env.operatorToken(),
		clusterService+"GetView",
		`{}`,
	); res.StatusCode != 401 {
		t.Errorf("a server that knows no operators: %d", res.StatusCode)
	}
}

type operatorsFunc func() (caller.Operator, error)

func (f operatorsFunc) VerifyOperator(context.Context, string) (caller.Operator, error) { return f() }

func TestFaultyOperatorVerifierIsNotTrusted_B1_A7(t *testing.T) {
	s := &fakeCluster{}
	var o caller.Operator
	var fail error
	env := start(t, func(c *gateway.Config) {
		c.Cluster, c.Operators = s, operatorsFunc(func() (caller.Operator, error) { return o, fail })
	})
	operator := []string{caller.RoleOperator}
	for name, c := range map[string]struct {
		operator caller.Operator
		fail     error
		status   int
	}{
		"nobody":      {caller.Operator{Roles: operator}, nil, 401},
		"odd subject": {caller.Operator{Subject: "o\x00", Roles: operator}, nil, 401},
		"no role":     {caller.Operator{Subject: "olga"}, nil, 403},
		"other roles": {caller.Operator{Subject: "olga", Roles: []string{"admin", "root", ""}}, nil, 403},
		"expired":     {caller.Operator{Subject: "olga", Roles: operator, Expires: time.Now().Add(-time.Second)}, nil, 401},
		"failed":      {caller.Operator{Subject: "olga", Roles: operator}, errors.New("no"), 401},
		"keys are off": {caller.Operator{}, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"no keys"), 503},
		"good": {caller.Operator{Subject: "olga", Roles: operator}, nil, 200},
	} {
		o, fail = c.operator, c.fail
		if res, out := env.post("x", clusterService+"DrainNode", `{"name":"n1"}`); res.StatusCode != c.status {
			t.Errorf("%s: %d %s, want %d", name, res.StatusCode, out, c.status)
		}
	}
}

func TestAnswersOfTheClusterAreNotCached_A7(t *testing.T) {
	env, _, _ := startCluster(t)
	query := url.Values{"connect": {"v1"}, "encoding": {"json"}, "message": {`{}`}}
	res, out := env.do(
		http.MethodGet,
		clusterService+"GetView?"+query.Encode(),
		"",
		"Authorization",
		"Bearer "+env.operatorToken(),
	)
	if res.StatusCode != 200 || res.Header.Get("Cache-Control") != "no-store" || res.Header.Get("ETag") != "" {
		t.Errorf("%d %v %s", res.StatusCode, res.Header, out)
	}
	res, _ = env.do(
		http.MethodGet,
		clusterService+"DrainNode?"+query.Encode(),
		"",
		"Authorization",
		"Bearer "+env.operatorToken(),
	)
	if res.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("a change by GET: %d", res.StatusCode)
	}
}

func TestTheAccessLogNamesTheOperator_B1(t *testing.T) {
	env, _, _ := startCluster(t)
	token := env.operatorToken()
	env.post(token, clusterService+"GetView", `{}`)
	env.log.await(t, `"method":"granary.v1.ClusterService/GetView"`, 5*time.Second)
	log := env.log.String()
	if !strings.Contains(log, `"operator":"olga"`) || strings.Contains(log, token[len(token)-20:]) ||
		strings.Contains(log, "Bearer") {
		t.Error(log)
	}
}

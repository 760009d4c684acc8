package nodetest

import (
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Authenticator is a member's authenticator app.
type Authenticator struct {
	Secret        string
	RecoveryCodes []string
	Session       string // the token of the session that the setup started
}

// SetUpSecondFactor gives a member who has [Password] a second factor. That ends their other sessions.
func (c *Clients) SetUpSecondFactor(t testing.TB, tenant, email string) Authenticator {
	t.Helper()
	prepare := &granaryv1.PrepareSecondFactorRequest{Tenant: tenant, Email: email, Password: Password}
	setup, err := c.Sessions.PrepareSecondFactor(t.Context(), prepare)
	if err != nil {
		t.Fatal(err)
	}

	app := Authenticator{Secret: setup.GetSecret()}
	changed, err := c.Sessions.ChangeSecondFactor(t.Context(), &granaryv1.ChangeSecondFactorRequest{
		Tenant:   tenant,
		Email:    email,
		Password: Password,
		Change: &granaryv1.ChangeSecondFactorRequest_NewSecondFactor{
			NewSecondFactor: &granaryv1.NewSecondFactor{Id: setup.GetId(), Code: app.CodeAt(t, time.Now())},
		},
	})
	if err != nil {
		t.Fatal(err)
	}

	app.RecoveryCodes = changed.GetRecoveryCodes()
	app.Session = changed.GetSession().GetToken()
	return app
}

// NextCode returns the code of the next time step, which a server accepts already. The setup has used up the present
// one, so this is good for one sign-in. Use recovery codes for more.
func (a Authenticator) NextCode(t testing.TB) string {
	t.Helper()
	return a.CodeAt(t, time.Now().Add(30*time.Second))
}

// CodeAt returns the code that the app shows at a time.
func (a Authenticator) CodeAt(t testing.TB, at time.Time) string {
	t.Helper()
	code, err := totp.GenerateCode(a.Secret, at)
	if err != nil {
		t.Fatal(err)
	}
	return code
}

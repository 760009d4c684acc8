package access

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/url"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/login"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// sessionPrefix starts the token of a member's session.
	sessionPrefix = "grnm_"
	// maxCodeAttempts is how often a person at a terminal is asked for a code.
	maxCodeAttempts = 3
)

// memberSignIn is a conversation with a member, in which they prove who they are.
type memberSignIn struct {
	app     *cmdutil.App
	out     *output.Printer
	session *cmdutil.Session
	lines   *bufio.Reader // standard input, if that is no terminal

	tenant, email, password string
}

// beginSignIn asks for the password.
func beginSignIn(
	ctx context.Context,
	a *cmdutil.App,
	s *cmdutil.Session,
	out *output.Printer,
	tenant, email string,
) (m *memberSignIn, err error) {
	m = &memberSignIn{app: a, out: out, session: s, tenant: tenant, email: email}
	if !a.Env.IsTerminal(a.Env.Stdin) {
		m.lines = bufio.NewReader(io.LimitReader(a.Env.Stdin, maxTokenBytes))
	}

	m.password, err = m.ask(ctx, "Password of "+output.OneLine(email))
	return m, err
}

// logInAsMember signs in with a password, and saves the session as the login.
func logInAsMember(
	ctx context.Context,
	a *cmdutil.App,
	out *output.Printer,
	server *url.URL,
	tenant, email string,
) error {
	s, err := a.NewSession(server, cmdutil.Token{})
	if err != nil {
		return err
	}
	defer s.Transport.Close()

	m, err := beginSignIn(ctx, a, s, out, tenant, email)
	if err != nil {
		return err
	}
	session, err := m.signIn(ctx)
	if err != nil {
		return m.explain(ctx, err)
	}
	return saveLogin(
		ctx,
		a,
		out,
		server,
		cmdutil.Token{Text: login.Token(session.GetToken()), From: "the sign-in"},
		false,
	)
}

// signIn starts a session. If the tenant requires a second factor that the member lacks, it sets one up.
func (m *memberSignIn) signIn(ctx context.Context) (*granaryv1.Session, error) {
	var res *granaryv1.SignInResponse
	err := m.withCode(ctx, func(code string) (err error) {
		req := &granaryv1.SignInRequest{Tenant: m.tenant, Email: m.email, Password: m.password, Code: code}
		res, err = cmdutil.Call(ctx, m.session, m.session.Sessions.SignIn, req)
		return err
	})
	if cmdutil.ReasonOf(err) != apierror.ReasonSecondFactorRequired {
		return res.GetSession(), err
	}

	m.out.Notef("Your organization requires a second factor.")
	changed, err := m.setUpSecondFactor(ctx, false)
	printRecoveryCodes(m.out, changed.GetRecoveryCodes())
	return changed.GetSession(), err
}

// withCode makes a call without a code, and again with one if the server asks for it.
func (m *memberSignIn) withCode(ctx context.Context, call func(code string) error) error {
	if err := call(""); cmdutil.ReasonOf(err) != apierror.ReasonCodeRequired {
		return err
	}

	return m.retryWrongCode(func() error {
		code, err := m.ask(ctx, "Code from your authenticator app, or a recovery code")
		if err != nil {
			return err
		}
		return call(code)
	})
}

// retryWrongCode gives a person at a terminal further attempts.
func (m *memberSignIn) retryWrongCode(try func() error) error {
	for attempt := 1; ; attempt++ {
		err := try()
		wrong, isRemote := errors.AsType[*connect.Error](err)
		mayRetry := m.lines == nil && attempt < maxCodeAttempts
		if !isRemote || !mayRetry || cmdutil.ReasonOf(err) != apierror.ReasonCodeInvalid {
			return err
		}
		m.out.Notef("%s", output.OneLine(wrong.Message()))
	}
}

// ask reads a secret, exactly as it is typed.
func (m *memberSignIn) ask(ctx context.Context, question string) (answer string, err error) {
	if m.lines == nil {
		_, _ = io.WriteString(m.out.Err, question+" (input is hidden): ")
		answer, err = m.app.Env.ReadHidden(ctx)
		m.out.Notef("")
	} else {
		answer, err = cmdutil.Interruptible(ctx, func() (string, error) { return m.lines.ReadString('\n') })
	}

	answer = strings.TrimRight(answer, "\r\n")
	switch {
	case ctx.Err() != nil:
		return "", &cmdutil.Failure{Message: "interrupted", Cause: ctx.Err()}
	case answer == "":
		return "", &cmdutil.Failure{Message: "nothing was entered for: " + question, Cause: err}
	}
	return answer, nil
}

// explain is [cmdutil.Session.Explain] without its note on the token, which these calls do not use.
func (m *memberSignIn) explain(ctx context.Context, err error) error {
	explained := m.session.Explain(ctx, err)
	if f, ok := errors.AsType[*cmdutil.Failure](explained); ok && connect.CodeOf(err) == connect.CodeUnauthenticated {
		f.Notes = nil
		if m.tenant == "" && f.Reason == apierror.ReasonSignInFailed {
			f.Notes = []string{"name your organization with --tenant"}
		}
	}
	return explained
}

// endMemberSession ends the session of a saved login. Other tokens cannot be ended.
func endMemberSession(ctx context.Context, a *cmdutil.App, address string, token login.Token) error {
	if !strings.HasPrefix(string(token), sessionPrefix) {
		return nil
	}

	server, err := cmdutil.ParseServer(address)
	if err != nil {
		return err
	}
	s, err := a.NewSession(server, cmdutil.Token{})
	if err != nil {
		return err
	}
	defer s.Transport.Close()

	_, err = cmdutil.Call(ctx, s, s.Sessions.SignOut, &granaryv1.SignOutRequest{Token: string(token)})
	return err
}

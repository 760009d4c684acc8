package caller

import (
	"context"

	"connectrpc.com/connect/v2"
)

// AdmitStep treats a step of a long call, such as a tool call, like a new call: it checks that the credential is still
// valid, and charges its rate limits.
func (auth *Authenticator) AdmitStep(ctx context.Context) error {
	c := FromContext(ctx)
	if expires := c.Principal.Expires; !expires.IsZero() && !auth.now().Before(expires) {
		c.AuthFailure = authFailure(errExpired)
		return Unauthenticated()
	}
	if err := auth.Reauthenticate(ctx); err != nil {
		return err
	}
	return auth.countCall(ctx, &connect.CallInfo{}) // the response's headers have been sent
}

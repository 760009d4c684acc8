package node

import (
	"cmp"

	"granary.dev/granary/gateway/console/signin"
	"granary.dev/granary/gateway/service/members"
)

func (c *Completed) defaultPasswords() {
	p := &c.Auth.Passwords
	p.SessionLifetime = cmp.Or(p.SessionLifetime, members.DefaultSessionLifetime)
	p.SessionIdleTimeout = cmp.Or(p.SessionIdleTimeout, members.DefaultSessionIdleTimeout)
	if c.Dev {
		setDefault(&p.DefaultTenant, "dev")
	}
}

// passwordForm describes the console's password form, or returns nil if passwords are turned off.
func (c *Completed) passwordForm() *signin.Passwords {
	if c.Auth.Passwords.Disabled {
		return nil
	}
	return &signin.Passwords{Tenant: c.Auth.Passwords.DefaultTenant}
}

package node

import (
	"context"
	"maps"
	"net/http"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/console"
	"granary.dev/granary/gateway/console/signin"
)

// startConsole returns the handlers of the console and its sign-in.
func (n *Node) startConsole() map[string]http.Handler {
	issuers := signin.StartIssuers(n.cfg.Auth.Issuers, auth.DiscoverEndpoints, n.log)
	n.push("sign-in", func(context.Context) error { issuers.Stop(); return nil })

	var link *signin.Link
	if n.dev != nil {
		link = n.dev.Link
	}

	pages := console.New(console.Options{Connect: issuers.Origins}).Routes()
	maps.Copy(pages, signin.Routes(issuers, link, n.cfg.passwordForm()))
	return pages
}

package gateway

import (
	"maps"
	"slices"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/dify"
	"granary.dev/granary/gateway/inside"
	"granary.dev/granary/gateway/mcp"
	"granary.dev/granary/gateway/openai"
	"granary.dev/granary/gateway/openai/chat"
	"granary.dev/granary/gateway/openai/responses"
)

// doors are the other protocols that this server speaks. Their calls go through the API, as
// their callers' own.
func (g *Gateway) doors() []inside.Door {
	doors := []inside.Door{
		dify.Door(),
		openai.Door(),
		chat.Door(g.cfg.PublicURL),
		responses.Door(),
		mcp.Door(mcp.Config{Version: g.cfg.Version, PublicURL: g.cfg.PublicURL, OriginAllowed: g.originAllowed,
			Issuers: g.cfg.Issuers, Scopes: g.cfg.Scopes, Logger: g.log}),
	}
	for i, door := range doors {
		doors[i] = g.withCitationTokens(door)
	}
	return doors
}

// AdapterRoutes lists the patterns that other protocols serve, so that tests of access control miss none.
func AdapterRoutes() (patterns []string) {
	for _, door := range new(Gateway).doors() {
		patterns = slices.AppendSeq(patterns, maps.Keys(door.Routes(new(connect.Client))))
	}
	slices.Sort(patterns)
	return patterns
}

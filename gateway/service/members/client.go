package members

import (
	"context"
	"strings"

	"connectrpc.com/connect/v2"
)

// A product is recognized by a token in the User-Agent header.
type product struct{ token, name string }

// The first match counts, because browsers also name those that they descend from.
var (
	programs = []product{
		{"Edg", "Edge"}, {"OPR/", "Opera"}, {"Firefox/", "Firefox"}, {"FxiOS/", "Firefox"},
		{"Chrome/", "Chrome"}, {"CriOS/", "Chrome"}, {"Safari/", "Safari"},
		{"connect-go/", "Command line or Go program"}, {"curl/", "curl"},
	}
	systems = []product{
		{"Android", "Android"}, {"iPhone", "iPhone"}, {"iPad", "iPad"}, {"CrOS", "ChromeOS"},
		{"Windows", "Windows"}, {"Macintosh", "macOS"}, {"Linux", "Linux"},
	}
)

func userAgent(ctx context.Context) string {
	if info, ok := connect.CallInfoForServerContext(ctx); ok {
		return info.RequestHeader().Get("User-Agent")
	}
	return ""
}

// describeClient names the program of a session, or returns "" for an unknown one. It uses no text of the header, so
// that an intruder cannot put a message into the member's list of sessions.
func describeClient(userAgent string) string {
	program, system := findProduct(programs, userAgent), findProduct(systems, userAgent)
	if program == "" || system == "" {
		return program
	}
	return program + " on " + system
}

func findProduct(products []product, userAgent string) string {
	for _, p := range products {
		if strings.Contains(userAgent, p.token) {
			return p.name
		}
	}
	return ""
}

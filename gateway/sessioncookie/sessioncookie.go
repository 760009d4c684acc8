// Package sessioncookie keeps the token of a member's session away from the console's scripts.
//
// The browser gets the token in an HttpOnly cookie, and the console gets a CSRF token that is derived from it. The console
// sends the CSRF token as its bearer token. A request is authenticated only if it has both, so the cookie alone lets no
// other site act, and what a script can read is useless outside that browser.
package sessioncookie

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"net/http"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
)

// Header asks a method that starts a session for the cookie, if it has the value "cookie".
const Header = "Granary-Session"

const (
	csrfPrefix = "grnc_"
	namePrefix = "granary-session"
	// securePrefix makes browsers accept the cookie only over HTTPS, and from no other host of the domain.
	securePrefix = "__Host-"
)

// Issue returns what the response may show of a new session: the CSRF token if the caller has asked for a cookie, and
// otherwise the token itself. It also returns the token in the cookie that this replaces, whose session should end.
func Issue(ctx context.Context, token string, expires time.Time) (shown, replaced string) {
	info, ok := connect.CallInfoForServerContext(ctx)
	if !ok || info.RequestHeader().Get(Header) != "cookie" {
		return token, ""
	}

	name := setCookie(info, token, int(time.Until(expires).Seconds()))
	for _, c := range parseCookies(info.RequestHeader().Values("Cookie")) {
		if c.Name == name {
			replaced = c.Value
		}
	}
	return csrfToken(token), replaced
}

// Take returns the session's token for a CSRF token, and deletes its cookie. Any other text is returned as it is.
func Take(ctx context.Context, text string) string {
	info, ok := connect.CallInfoForServerContext(ctx)
	if !ok {
		return text
	}
	token, found := findToken(info.RequestHeader().Values("Cookie"), text)
	if !found {
		return text
	}

	setCookie(info, "", -1)
	return token
}

// Resolve replaces a CSRF token in the Authorization header with the token of its session, for all routes.
func Resolve(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		if token, found := findToken(r.Header.Values("Cookie"), sent); found {
			r = r.Clone(r.Context())
			r.Header.Set("Authorization", "Bearer "+token)
		}
		next.ServeHTTP(w, r)
	})
}

// findToken returns the value of the cookie that belongs to a CSRF token.
func findToken(cookieHeaders []string, csrf string) (string, bool) {
	if !strings.HasPrefix(csrf, csrfPrefix) {
		return "", false
	}

	for _, c := range parseCookies(cookieHeaders) {
		isOurs := strings.HasPrefix(strings.TrimPrefix(c.Name, securePrefix), namePrefix)
		if isOurs && subtle.ConstantTimeCompare([]byte(csrfToken(c.Value)), []byte(csrf)) == 1 {
			return c.Value, true
		}
	}
	return "", false
}

// parseCookies skips the malformed cookies of other applications, which [http.ParseCookie] would not.
func parseCookies(headers []string) []*http.Cookie {
	return (&http.Request{Header: http.Header{"Cookie": headers}}).Cookies()
}

func csrfToken(session string) string {
	sum := sha256.Sum256([]byte("granary csrf token 1\x00" + session))
	return csrfPrefix + hex.EncodeToString(sum[:])
}

func setCookie(info *connect.CallInfo, value string, maxAge int) (name string) {
	// The page's origin tells the scheme that the browser uses, whatever proxies are between.
	page, err := url.Parse(info.RequestHeader().Get("Origin"))
	if err != nil {
		page = &url.URL{}
	}

	cookie := http.Cookie{
		Name:     namePrefix + page.Port(), // the servers on one host share their cookies
		Value:    value,
		Path:     "/",
		MaxAge:   maxAge,
		Secure:   page.Scheme != "http",
		HttpOnly: true,
		SameSite: http.SameSiteStrictMode,
	}
	if cookie.Secure {
		cookie.Name = securePrefix + cookie.Name
	}
	info.ResponseHeader().Add("Set-Cookie", cookie.String())
	return cookie.Name
}

package site

import (
	"net/url"
	"strconv"
	"strings"
	"time"
)

// agent is the crawler's user-agent token in robots.txt.
const agent = "granary"

// maxRobots is how much of a robots.txt is read. It meets the minimum of RFC 9309.
const maxRobots = 512 << 10

// robots is a parsed robots.txt (RFC 9309).
type robots struct {
	rules    []rule
	delay    time.Duration
	sitemaps []string
}

type rule struct {
	path  string // may contain * and a trailing $
	allow bool
}

// readRobots parses a robots.txt. It uses the groups for agent, or else those for *, and ignores
// invalid lines.
func readRobots(data []byte) *robots {
	var ours, all, out robots
	var named, named4all, inRules, found bool
	text := strings.TrimPrefix(string(data), "\xEF\xBB\xBF")
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\r' || r == '\n' }) {
		line, _, _ = strings.Cut(line, "#")
		key, value, ok := strings.Cut(line, ":")
		if !ok {
			continue
		}
		value = strings.TrimSpace(value)
		switch key = strings.ToLower(strings.TrimSpace(key)); key {
		case "sitemap":
			out.sitemaps = append(out.sitemaps, value)
			continue
		case "user-agent":
			if inRules {
				named, named4all, inRules = false, false, false
			}
			named4all = named4all || value == "*"
			if strings.EqualFold(productOf(value), agent) {
				named, found = true, true
			}
			continue
		}
		inRules = true
		if named {
			ours.add(key, value)
		}
		if named4all {
			all.add(key, value)
		}
	}
	if !found {
		ours = all
	}
	out.rules, out.delay = ours.rules, ours.delay
	return &out
}

// productOf is the name in "granary/1.0".
func productOf(value string) string {
	name, _, _ := strings.Cut(value, "/")
	return strings.TrimSpace(name)
}

func (r *robots) add(key, value string) {
	switch key {
	case "allow", "disallow":
		if value != "" { // an empty rule has no effect
			r.rules = append(r.rules, rule{path: normalizeEscapes(value), allow: key == "allow"})
		}
	case "crawl-delay":
		if s, err := strconv.ParseFloat(value, 64); err == nil && s > 0 {
			r.delay = min(time.Duration(min(s, 3600)*float64(time.Second)), MaxDelay)
		}
	}
}

// allows reports whether a path with its query may be fetched. The longest matching rule wins, and
// Allow wins a tie.
func (r *robots) allows(path string) bool {
	path, longest, allowed := normalizeEscapes(path), -1, true
	for _, rule := range r.rules {
		if n := len(rule.path); (n > longest || n == longest && rule.allow) && matches(rule.path, path) {
			longest, allowed = n, rule.allow
		}
	}
	return allowed
}

// matches reports whether a path begins as a pattern says, in which * is anything and a
// final $ the end of the path.
func matches(pattern, path string) bool {
	pattern, whole := strings.CutSuffix(pattern, "$")
	parts := strings.Split(pattern, "*")
	rest, ok := strings.CutPrefix(path, parts[0])
	if !ok {
		return false
	}
	for i, part := range parts[1:] {
		if whole && i == len(parts)-2 {
			return strings.HasSuffix(rest, part)
		}
		at := strings.Index(rest, part)
		if at < 0 {
			return false
		}
		rest = rest[at+len(part):]
	}
	return !whole || rest == ""
}

// unreserved are the characters that mean the same whether or not they are escaped (RFC 3986, 2.3).
const unreserved = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~"

// normalizeEscapes makes paths and rules comparable. It escapes spaces and non-ASCII bytes, decodes
// unreserved characters, and upper-cases the other escapes.
func normalizeEscapes(path string) string {
	const digits = "0123456789ABCDEF"
	var b strings.Builder
	for i := 0; i < len(path); i++ {
		switch c := path[i]; {
		case c >= 0x80, c == ' ':
			b.Write([]byte{'%', digits[c>>4], digits[c&15]})
		case c == '%' && i+2 < len(path):
			if plain, err := url.PathUnescape(path[i : i+3]); err == nil && strings.Contains(unreserved, plain) {
				b.WriteString(plain)
			} else {
				b.WriteString(strings.ToUpper(path[i : i+3]))
			}
			i += 2
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

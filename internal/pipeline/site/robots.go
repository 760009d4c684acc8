package site

import (
	"bufio"
	"bytes"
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
	lines := bufio.NewScanner(bytes.NewReader(bytes.TrimPrefix(data, []byte("\xEF\xBB\xBF"))))
	lines.Buffer(nil, maxRobots+1)
	for lines.Scan() {
		line, _, _ := strings.Cut(lines.Text(), "#")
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

// normalizeEscapes percent-encodes non-ASCII bytes and upper-cases existing escapes, so that paths
// and rules are comparable.
func normalizeEscapes(path string) string {
	const digits = "0123456789ABCDEF"
	var b strings.Builder
	for i := 0; i < len(path); i++ {
		switch c := path[i]; {
		case c >= 0x80:
			b.Write([]byte{'%', digits[c>>4], digits[c&15]})
		case c == '%' && i+2 < len(path):
			b.WriteString(strings.ToUpper(path[i : i+3]))
			i += 2
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

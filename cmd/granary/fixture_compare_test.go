//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// question is a command line or an API request, with its expected response.
type question struct {
	As string `json:"as"`
	// Args is a command line, or one of three special forms: {"POST", method, idempotency key, body} sends an API
	// request, {"SCIM", path} reads SCIM resources, and {"PROVE", number:hash, audit flags...} verifies an audit log
	// against a known checkpoint.
	Args []string `json:"args"`
	// Lines is the number of lines to read from a command that does not exit, or 0 for one that does.
	Lines int `json:"lines,omitempty"`
	// Answer is the JSON or text that the release printed. Null marks a value that differs between runs. Fields
	// that later versions add are ignored.
	Answer any `json:"answer"`
}

func (q question) String() string { return q.As + ": " + strings.Join(q.Args, " ") }

// answer runs q against the server, and returns its parsed output.
func (s *server) answer(q question) any {
	s.t.Helper()
	switch {
	case q.Args[0] == "POST":
		return parseAnswer(s.post(q.As, q.Args[1], q.Args[2], q.Args[3]))
	case q.Args[0] == "SCIM":
		data, err := json.Marshal(s.callSCIMAs(q.As, http.MethodGet, q.Args[1], ""))
		check(s.t, err)
		return parseAnswer(string(data))
	case q.Args[0] == "PROVE":
		return s.prove(q.As, q.Args[1], q.Args[2:]...)
	case q.Lines > 0:
		return parseAnswer(s.begin(q.As, q.Lines, q.Args...))
	}
	return parseAnswer(s.run(q.As, q.Args...))
}

// prove verifies that an export of the audit log contains a known checkpoint.
func (s *server) prove(as, known string, which ...string) any {
	s.t.Helper()
	dir := s.t.TempDir()
	export, key := filepath.Join(dir, "audit.jsonl"), filepath.Join(dir, "key.pem")
	check(s.t, os.WriteFile(export, []byte(s.run(as, append([]string{"audit", "export"}, which...)...)), 0o600),
		os.WriteFile(key, []byte(s.run(as, append([]string{"audit", "key"}, which...)...)), 0o600))
	s.run(as, "audit", "verify", "--from-export", export, "--public-key", key, "--expect", known)
	return nil
}

// begin returns the first lines of a command that does not exit, such as watch.
func (s *server) begin(as string, lines int, args ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
	defer cancel()
	out := &lineLimitWriter{lines: lines, end: cancel}
	s.program(ctx, s.env(as), nil, out, io.Discard, args...)
	all := strings.SplitAfter(out.text.String(), "\n")
	return strings.Join(all[:min(lines, len(all))], "")
}

// lineLimitWriter is a writer that calls end once it has received enough lines.
type lineLimitWriter struct {
	lines int
	end   func()
	text  strings.Builder
}

// Write implements io.Writer.
func (u *lineLimitWriter) Write(p []byte) (int, error) {
	n, err := u.text.Write(p)
	if strings.Count(u.text.String(), "\n") >= u.lines {
		u.end()
	}
	return n, err
}

// unstable lists the fields that depend on the machine, on earlier requests, on a version's text analysis, or on
// defaults that later versions may change.
var unstable = []string{"parts", "highlights", "lastUseTime", "effectiveConfig", "applied", "limits", "documentLimit"}

// parseAnswer parses JSON or JSON Lines. It returns other text unchanged.
func parseAnswer(text string) any {
	var all []any
	for d := json.NewDecoder(strings.NewReader(text)); ; {
		var one any
		err := d.Decode(&one)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return text
		}
		all = append(all, without(one, unstable))
	}
	if len(all) == 1 {
		return all[0]
	}
	return all
}

// without removes fields from a parsed response, at any depth.
func without(v any, fields []string) any {
	switch v := v.(type) {
	case map[string]any:
		for name, field := range v {
			if slices.Contains(fields, name) {
				delete(v, name)
			} else {
				v[name] = without(field, fields)
			}
		}
	case []any:
		for i := range v {
			v[i] = without(v[i], fields)
		}
	}
	return v
}

// missingFields lists the paths at which got lacks or contradicts a value of want.
func missingFields(at string, want, got any) []string {
	switch want := want.(type) {
	case nil:
		return nil
	case map[string]any:
		there, _ := got.(map[string]any)
		var out []string
		for _, name := range slices.Sorted(maps.Keys(want)) {
			if name == "revision" && isLaterRevision(want[name], there[name]) {
				continue
			}
			out = append(out, missingFields(at+"."+name, want[name], there[name])...)
		}
		return out
	case []any:
		there, _ := got.([]any)
		if len(there) != len(want) {
			return []string{fmt.Sprintf("%s: %d instead of %d", at, len(there), len(want))}
		}
		var out []string
		for i := range want {
			out = append(out, missingFields(fmt.Sprintf("%s[%d]", at, i), want[i], there[i])...)
		}
		return out
	}
	if !reflect.DeepEqual(want, got) && !bothScores(want, got) && !addsHint(at, want, got) {
		return []string{fmt.Sprintf("%s: %v instead of %v", at, got, want)}
	}
	return nil
}

// addsHint reports whether got is the release's error message, followed by advice that a later version gives.
func addsHint(at string, want, got any) bool {
	return strings.HasSuffix(at, ".error.message") && strings.HasPrefix(fmt.Sprint(got), fmt.Sprint(want, "; "))
}

// isLaterRevision reports whether got is a later revision than want. The current version may need more events to finish
// the work that was pending when the release was killed.
func isLaterRevision(want, got any) bool {
	a, wrong := strconv.ParseInt(fmt.Sprint(want), 10, 64)
	b, alsoWrong := strconv.ParseInt(fmt.Sprint(got), 10, 64)
	return wrong == nil && alsoWrong == nil && b > a
}

// bothScores reports whether both values are scores. Scores differ between versions, so only the order of hits is
// compared.
func bothScores(want, got any) bool {
	a, isNumber := want.(float64)
	b, alsoNumber := got.(float64)
	return isNumber && alsoNumber && a != math.Trunc(a) && 0 < min(a, b) && max(a, b) <= 1
}

// common returns the parts that two responses to the same question have in common.
func common(a, b any) any {
	switch a := a.(type) {
	case map[string]any:
		if b, ok := b.(map[string]any); ok {
			out := map[string]any{}
			for name := range a {
				if _, both := b[name]; both {
					out[name] = common(a[name], b[name])
				}
			}
			return out
		}
	case []any:
		if b, ok := b.([]any); ok && len(a) == len(b) {
			out := make([]any, len(a))
			for i := range a {
				out[i] = common(a[i], b[i])
			}
			return out
		}
	}
	if reflect.DeepEqual(a, b) {
		return a
	}
	return nil
}

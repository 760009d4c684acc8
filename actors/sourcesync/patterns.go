package sourcesync

import (
	"path"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"granary.dev/granary/client/sources"
	"granary.dev/granary/internal/domain/apierror"
)

// patterns select items by path. As in .gitignore, a pattern with a slash before its end starts at the root, any other
// matches at every depth, ** matches any number of folders, and a folder's pattern covers what it contains.
// Matching ignores case.
type patterns struct{ include, exclude [][]string }

func newPatterns(include, exclude []string) (p patterns) {
	for _, pattern := range include {
		p.include = append(p.include, splitPattern(pattern))
	}
	for _, pattern := range exclude {
		p.exclude = append(p.exclude, splitPattern(pattern))
	}
	return p
}

func splitPattern(pattern string) []string {
	pattern = strings.TrimSuffix(strings.ToLower(norm.NFC.String(pattern)), "/")
	if !strings.Contains(pattern, "/") {
		return []string{"**", pattern}
	}
	return strings.Split(strings.TrimPrefix(strings.TrimPrefix(pattern, "./"), "/"), "/")
}

func checkPatterns(list []string) error {
	for _, pattern := range list {
		for _, segment := range splitPattern(pattern) {
			if _, err := path.Match(segment, ""); err != nil || segment == "" {
				return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
					"%q is not a valid pattern; use one such as *.pdf or docs/**/*.md", pattern)
			}
		}
	}
	return nil
}

func (p patterns) selects(name string) bool {
	if len(p.include)+len(p.exclude) == 0 {
		return true
	}
	segments := strings.Split(strings.ToLower(name), "/")
	matches := func(pattern []string) bool { return matchesPrefix(pattern, segments) }
	return (len(p.include) == 0 || slices.ContainsFunc(p.include, matches)) && !slices.ContainsFunc(p.exclude, matches)
}

// recordings returns the extensions of recordings that the include patterns end in. Transcription may cost money, so a
// connector syncs only the types that were asked for by name.
func (p patterns) recordings() (extensions []string) {
	for _, pattern := range p.include {
		if name := pattern[len(pattern)-1]; sources.IsRecording(name) {
			extensions = append(extensions, path.Ext(name))
		}
	}
	return extensions
}

// matchesPrefix reports whether a pattern matches a path or one of its folders. It backtracks only to the last **.
func matchesPrefix(pattern, segments []string) bool {
	star, resume := -1, 0
	for p, s := 0, 0; p < len(pattern); {
		if pattern[p] == "**" {
			star, resume = p, s
			p++
			continue
		}
		if s == len(segments) {
			return false
		}
		if ok, _ := path.Match(pattern[p], segments[s]); ok {
			p, s = p+1, s+1
			continue
		}
		if star < 0 {
			return false
		}
		resume++
		p, s = star+1, resume
	}
	return true
}

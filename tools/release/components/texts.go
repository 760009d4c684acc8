package components

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/licensecheck"
)

// licenceNames matches the files that must be distributed with a program: licences, and the notices that some of
// them require.
var (
	licenceNames = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying|copyright|notice|patents)|licen[cs]e$`)
	sourceNames  = regexp.MustCompile(`(?i)\.(go|s|c|h|py|sh|tmpl|json|ya?ml|html)$`)
	noticeNames  = regexp.MustCompile(`(?i)^(notice|patents)`)
)

type licenceFile struct{ name, text string }

// licenceFiles reads the licence and notice files in dir.
func licenceFiles(dir string) ([]licenceFile, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []licenceFile
	for _, e := range entries {
		if e.IsDir() || !licenceNames.MatchString(e.Name()) || sourceNames.MatchString(e.Name()) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		files = append(files, licenceFile{e.Name(), strings.ReplaceAll(string(text), "\r\n", "\n")})
	}
	return files, nil
}

// licences returns the SPDX identifiers of the licences in the file.
func (f licenceFile) licences() []string {
	if noticeNames.MatchString(f.name) {
		return nil
	}
	return identify(f.text)
}

func identify(text string) []string {
	var ids []string
	for _, m := range licensecheck.Scan([]byte(text)).Match {
		if !m.IsURL && !slices.Contains(ids, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

const rule = "================================================================================"

// WriteTexts writes each distinct licence text once, below the names of the components that use it.
func WriteTexts(w io.Writer, all []Component) error {
	var texts []string
	names := map[string][]string{}
	for _, c := range all {
		for _, t := range c.Texts {
			t = strings.TrimSpace(t)
			if names[t] == nil {
				texts = append(texts, t)
			}
			names[t] = append(names[t], strings.TrimSpace(c.Name+" "+c.Version))
		}
	}
	out := bufio.NewWriter(w)
	// A bufio.Writer remembers its first error, which Flush returns.
	_, _ = fmt.Fprintf(out, "Granary's programs contain what is listed here, under these licences.\n")
	for _, t := range texts {
		_, _ = fmt.Fprintf(out, "\n%s\n%s\n%s\n\n%s\n", rule, strings.Join(names[t], "\n"), rule, t)
	}
	return out.Flush()
}

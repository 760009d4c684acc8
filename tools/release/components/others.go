package components

import (
	"context"
	_ "embed" // the licences of PDFium
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// pdfiumText holds the licences of PDFium and its dependencies. github.com/klippa-app/go-pdfium ships it as
// WebAssembly without them.
//
//go:embed texts/pdfium.txt
var pdfiumText string

// others returns the components that are not Go modules. Anything else that is embedded in a program must be
// added here.
func others(ctx context.Context, root string) ([]Component, error) {
	out, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
	if err != nil {
		return nil, fmt.Errorf("find Go: %w", err)
	}
	goText, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(out)), "LICENSE"))
	if err != nil {
		return nil, err
	}
	all := []Component{
		{
			Name:     "Go standard library",
			Version:  runtime.Version(),
			Kind:     "library",
			Licences: []string{"BSD-3-Clause"},
			Programs: programNames(),
			Texts:    []string{string(goText)},
		},
		{
			Name:     "PDFium",
			Kind:     "library",
			Programs: []string{"granary"},
			Texts:    []string{pdfiumText},
			Licences: []string{
				"BSD-3-Clause", "Apache-2.0", "FTL", "IJG", "MIT", "Zlib", "libtiff", "libpng-2.0",
				"BSD-2-Clause", "Unicode-3.0", "BSL-1.0",
			},
		},
	}
	for _, m := range []struct{ name, version, folder string }{
		{"Universal Sentence Encoder Multilingual", "3", "usemulti"},
		{"Universal Sentence Encoder Lite", "", "uselite"},
		{"all-MiniLM-L6-v2", "", "minilm"},
	} {
		files, err := licenceFiles(filepath.Join(root, "internal/pipeline/embed", m.folder))
		if err != nil {
			return nil, err
		}
		c := Component{Name: m.name, Version: m.version, Kind: "model", Programs: []string{"granary"}}
		for _, f := range files {
			c.Texts = append(c.Texts, f.text)
			c.Licences = append(c.Licences, f.licences()...)
		}
		if len(c.Licences) == 0 {
			return nil, fmt.Errorf("%w: %s", ErrUnknownLicence, m.name)
		}
		all = append(all, c)
	}
	scripts, err := ofConsole(root)
	return append(all, scripts...), err
}

func programNames() []string {
	names := make([]string, 0, len(Programs()))
	for _, p := range Programs() {
		names = append(names, p.Name)
	}
	return names
}

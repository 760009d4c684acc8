package components

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// ofConsole returns the npm packages that are bundled into the console, as listed by its build.
func ofConsole(root string) ([]Component, error) {
	data, err := os.ReadFile(filepath.Join(root, "gateway/console/dist/licences.json"))
	if err != nil {
		return nil, err
	}
	var packages []struct{ Name, Version, Identifier, Text string }
	if err := json.Unmarshal(data, &packages); err != nil {
		return nil, fmt.Errorf("the console's licences: %w", err)
	}
	var all []Component
	for _, p := range packages {
		if p.Identifier == "" {
			return nil, fmt.Errorf("%w: %s", ErrUnknownLicence, p.Name)
		}
		all = append(all, Component{
			Name:     p.Name,
			Version:  p.Version,
			Kind:     "library",
			Programs: []string{"granary"},
			Licences: strings.Split(strings.Trim(p.Identifier, "()"), " AND "),
			Texts:    []string{cmp.Or(p.Text, "The package has no file with its licence, and names "+p.Identifier+".")},
		})
	}
	return all, nil
}

// Package recording compares the results of a scenario with those that released binaries gave. Additions pass. Any
// other difference fails, unless a [Correction] covers exactly that difference.
package recording

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Step is a command with its whole result.
type Step struct {
	Name    string `json:"name"`
	Command string `json:"command"`
	Exit    int    `json:"exit"`
	// Stdout is a JSON value, or a list of several, or a list of lines.
	Stdout any   `json:"stdout,omitempty"`
	Stderr []any `json:"stderr,omitempty"`
}

// NewStep parses a command's output, and masks what differs between two runs of one binary.
func NewStep(name, command string, exit int, stdout, stderr string) Step {
	return Step{Name: name, Command: command, Exit: exit, Stdout: parseOutput(stdout), Stderr: splitLines(stderr)}
}

func parseOutput(text string) any {
	var values []any
	for decoder := newDecoder([]byte(text)); decoder.More(); {
		var object map[string]any
		if decoder.Decode(&object) != nil {
			return splitLines(text)
		}
		mask(object)
		values = append(values, object)
	}

	switch len(values) {
	case 0:
		return splitLines(text)
	case 1:
		return values[0]
	}
	return values
}

// newDecoder keeps the digits of numbers, which a float64 would round.
func newDecoder(data []byte) *json.Decoder {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return decoder
}

func splitLines(text string) []any {
	lines := []any{}
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	return lines
}

// volatileFields depend on the clock, or on how writes were batched. Scores, their parts and the applied settings may
// be tuned, as long as the hits and their order stay.
var volatileFields = []string{"createTime", "updateTime", "revision", "score", "parts", "applied"}

// mask replaces the values of volatile fields. A field that disappears is still a difference.
func mask(value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			if slices.Contains(volatileFields, name) {
				value[name] = "*"
			} else if name != "record" && name != "metadata" { // users name the fields of these
				mask(field)
			}
		}
	case []any:
		for _, item := range value {
			mask(item)
		}
	}
}

// Recording is the steps of one scenario with one binary.
type Recording []Step

// Find returns the step with a name.
func (r Recording) Find(name string) (Step, bool) {
	at := slices.IndexFunc(r, func(s Step) bool { return s.Name == name })
	if at < 0 {
		return Step{}, false
	}
	return r[at], true
}

// Save writes dir/release/scenario.jsonl, with a line for each step.
func (r Recording) Save(dir, release, scenario string) error {
	var lines []byte
	for _, step := range r {
		lines = fmt.Appendln(lines, encode(step))
	}

	if err := os.MkdirAll(filepath.Join(dir, release), 0o750); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, release, scenario+".jsonl"), lines, 0o600)
}

// Load returns the recordings of a scenario by their releases. Each folder in dir is a release, and must have one.
func Load(dir, scenario string) (map[string]Recording, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	releases := make(map[string]Recording)
	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		if releases[entry.Name()], err = loadFile(filepath.Join(dir, entry.Name(), scenario+".jsonl")); err != nil {
			return nil, fmt.Errorf("run make record with release %s: %w", entry.Name(), err)
		}
	}
	return releases, nil
}

func loadFile(path string) (r Recording, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	for decoder := newDecoder(data); decoder.More(); {
		var step Step
		if err := decoder.Decode(&step); err != nil {
			return nil, err
		}
		r = append(r, step)
	}
	return r, nil
}

// encode returns JSON on one line.
func encode(value any) string {
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // all values were decoded from JSON, or are strings
	return strings.TrimSpace(out.String())
}

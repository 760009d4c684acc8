package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/internal/atomicfile"
)

// configFile edits a configuration file in memory. It keeps the other settings, their order and their comments.
type configFile struct {
	path     string
	original []byte      // nil: the file is new
	before   node.Config // what original says
	settings yaml.MapSlice
	comments yaml.CommentMap
}

func readConfigFile(path string) (*configFile, error) {
	f := &configFile{path: path, comments: yaml.CommentMap{}}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return nil, err
	}

	// The server's parser comes first, because its errors do not quote lines, which may hold passwords.
	if f.before, err = node.ParseFile(path, text); err != nil {
		return nil, err
	}
	f.original = text
	return f, yaml.UnmarshalWithOptions(text, &f.settings, yaml.UseOrderedMap(), yaml.CommentToMap(f.comments))
}

func (f *configFile) exists() bool { return f.original != nil }

func (f *configFile) dir() string { return filepath.Dir(f.path) }

// has reports whether the file mentions a setting, such as tls.cert_file.
func (f *configFile) has(setting string) bool {
	section := f.settings
	for name := range strings.SplitSeq(setting, ".") {
		at := indexOf(section, name)
		if at < 0 {
			return false
		}
		section, _ = section[at].Value.(yaml.MapSlice)
	}
	return true
}

// set adds or replaces a setting.
func (f *configFile) set(setting string, value any) {
	f.settings = withValue(f.settings, setting, value)
}

func withValue(section yaml.MapSlice, setting string, value any) yaml.MapSlice {
	name, rest, isNested := strings.Cut(setting, ".")
	at := indexOf(section, name)
	if at < 0 {
		section, at = append(section, yaml.MapItem{Key: name}), len(section)
	}

	if isNested {
		inner, _ := section[at].Value.(yaml.MapSlice)
		value = withValue(inner, rest, value)
	}
	section[at].Value = value
	return section
}

func indexOf(section yaml.MapSlice, name string) int {
	return slices.IndexFunc(section, func(item yaml.MapItem) bool { return item.Key == name })
}

func (f *configFile) render() ([]byte, error) {
	return yaml.MarshalWithOptions(f.settings, yaml.WithComment(f.comments), yaml.IndentSequence(true))
}

// parse returns what a server would read from the edited file.
func (f *configFile) parse() (node.Config, error) {
	text, err := f.render()
	if err != nil {
		return node.Config{}, err
	}
	return node.ParseFile(f.path, text)
}

// complete validates the edited file as a starting server does.
func (f *configFile) complete() (node.Completed, error) {
	cfg, err := f.parse()
	if err != nil {
		return node.Completed{}, err
	}
	return node.CompleteForServe(cfg)
}

// save writes the file if a setting has changed. It returns the path of a copy of the previous content, or "".
func (f *configFile) save() (previous string, err error) {
	after, err := f.parse()
	if err != nil || f.exists() && reflect.DeepEqual(after, f.before) {
		return "", err
	}
	text, err := f.render()
	if err != nil {
		return "", err
	}

	if f.exists() {
		previous = f.path + ".previous"
		if err := atomicfile.Write(previous, f.original, privateMode); err != nil {
			return "", fmt.Errorf("copy the configuration: %w", err)
		}
	}
	if err := atomicfile.Write(f.path, text, privateMode); err != nil {
		return "", fmt.Errorf("write the configuration: %w", err)
	}
	return previous, atomicfile.SyncDir(f.dir())
}

// Package hub downloads models from the Hugging Face hub into a cache folder, and finds them there.
// Only [Cache.Pull] uses the network.
//
// # Layout
//
//	OWNER/NAME/                  the model's files as published, and granary.json
//	.downloads/OWNER/NAME/       an unfinished pull
//	.compiled/FINGERPRINT-*.bin  the quantized form that a node maps into memory
//
// A model appears by one rename, after its checksums have been verified and it has been loaded
// once. The cache may be copied to another machine, and may be read-only.
package hub

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/transformer"
)

const (
	// Recommended is the embedding model that is pulled when no name is given.
	Recommended = "ibm-granite/granite-embedding-97m-multilingual-r2"
	// RecommendedReranker is the default cross-encoder of the local reranker.
	RecommendedReranker = "cross-encoder/mmarco-mMiniLMv2-L12-H384-v1"

	// DirVariable is the environment variable that sets the cache folder.
	DirVariable = "GRANARY_MODELS_DIR"

	manifestFile = "granary.json"
	downloadsDir = ".downloads"
	compiledDir  = ".compiled"
)

var (
	// ErrNotFound means that the model is not in the cache.
	ErrNotFound = errors.New("the model is not in the cache")
	// ErrInvalidName means that a name is not of the form OWNER/NAME.
	ErrInvalidName = errors.New("invalid model name")

	validName = lazyregexp.New(`^\w[\w.-]{0,95}/\w[\w.-]{0,95}$`)
)

// DefaultDir returns the cache folder: the value of [DirVariable], or granary/models in the user's
// cache folder. It returns "" if the user has none.
func DefaultDir(getenv func(string) string) string {
	if dir := getenv(DirVariable); dir != "" {
		return dir
	}
	base, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(base, "granary", "models")
}

// Cache is a folder of models. The folder need not exist. If Dir is "", the cache is empty.
type Cache struct{ Dir string }

// Model is a model on disk.
type Model struct {
	// Name is OWNER/NAME on the hub, or the base name of a folder outside the cache.
	Name string `json:"name"`
	// Revision is the hub's commit, and "" for a folder outside the cache.
	Revision string `json:"revision"`
	// Fingerprint is a hash of the weights, tokenizer and configuration: 16 hexadecimal digits.
	// Models with the same fingerprint produce the same vectors, whatever their names.
	Fingerprint string           `json:"fingerprint"`
	Kind        transformer.Kind `json:"kind"`
	Dims        int              `json:"dims"`
	Dir         string           `json:"-"`

	compiledDir string
}

// Open loads the model. The caller closes it. parallel is as in [transformer.Options].
func (m Model) Open(parallel int) (*transformer.Model, error) {
	loaded, err := transformer.Open(m.Dir, transformer.Options{
		CompiledDir: m.compiledDir,
		Fingerprint: m.Fingerprint,
		Parallel:    parallel,
	})
	if errors.Is(err, transformer.ErrDamaged) && m.Revision != "" {
		return nil, fmt.Errorf("%s: %w; run \"granary model pull %[1]s\" to repair it", m.Name, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", m.Name, err)
	}
	return loaded, nil
}

// Size returns the bytes that the model takes on disk, including its compiled form.
func (m Model) Size() int64 {
	var size int64
	for _, root := range append(transformer.CompiledFiles(m.compiledDir, m.Fingerprint), m.Dir) {
		_ = filepath.WalkDir(root, func(_ string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return nil //nolint:nilerr // what cannot be read is not counted
			}
			if info, err := entry.Info(); err == nil {
				size += info.Size()
			}
			return nil
		})
	}
	return size
}

// Find returns the model with a hub name, OWNER/NAME, or the model in a folder, whose path is
// absolute or starts with a dot. A model that has not been pulled is [ErrNotFound]. For a folder,
// Find reads all of the weights to compute the fingerprint.
func (c Cache) Find(name string) (Model, error) {
	if filepath.IsAbs(name) || strings.HasPrefix(name, ".") {
		return c.describeFolder(name)
	}
	if err := checkName(name); err != nil {
		return Model{}, err
	}
	m := Model{Dir: c.path(name), compiledDir: c.path(compiledDir)}
	data, err := os.ReadFile(filepath.Join(m.Dir, manifestFile))
	if c.Dir == "" || errors.Is(err, fs.ErrNotExist) {
		return Model{}, fmt.Errorf("%s: %w; run \"granary model pull %[1]s\"", name, ErrNotFound)
	}
	if err != nil {
		return Model{}, err
	}
	if json.Unmarshal(data, &m) != nil || m.Name != name || !transformer.IsFingerprint(m.Fingerprint) {
		return Model{}, fmt.Errorf("%s: %w: %s is invalid; run \"granary model pull %[1]s\" to repair it",
			name, transformer.ErrDamaged, manifestFile)
	}
	return m, nil
}

// FindRevision is [Cache.Find] for one commit of a model, or for any if commit is empty.
func (c Cache) FindRevision(name, commit string) (Model, error) {
	m, err := c.Find(name)
	isAbsent := errors.Is(err, ErrNotFound) || err == nil && m.Revision != commit
	if commit != "" && isAbsent {
		return Model{}, fmt.Errorf(
			"%s: %w with this revision; run \"granary model pull %[1]s --revision %[3]s\"",
			name,
			ErrNotFound,
			commit,
		)
	}
	return m, err
}

func (c Cache) describeFolder(path string) (Model, error) {
	dir, err := filepath.Abs(path)
	if err != nil {
		return Model{}, err
	}
	info, err := transformer.Inspect(dir)
	if err != nil {
		return Model{}, fmt.Errorf("%s: %w", path, err)
	}
	fingerprint, err := transformer.Fingerprint(dir)
	if err != nil {
		return Model{}, fmt.Errorf("%s: %w", path, err)
	}
	return Model{
		Name:        filepath.Base(dir),
		Fingerprint: fingerprint,
		Kind:        info.Kind,
		Dims:        info.Dims,
		Dir:         dir,
		compiledDir: c.path(compiledDir),
	}, nil
}

// List returns the cached models, sorted by name. It returns the intact ones along with an error
// about the others.
func (c Cache) List() ([]Model, error) {
	if c.Dir == "" {
		return nil, nil
	}
	manifests, err := fs.Glob(os.DirFS(c.Dir), "*/*/"+manifestFile)
	var models []Model
	for _, manifest := range manifests {
		name := strings.TrimSuffix(manifest, "/"+manifestFile)
		if checkName(name) != nil {
			continue
		}
		if m, failure := c.Find(name); failure != nil {
			err = errors.Join(err, failure)
		} else {
			models = append(models, m)
		}
	}
	return models, err
}

// Remove deletes a model, its compiled form and any unfinished download of it. A process that has
// the model open keeps using it.
func (c Cache) Remove(name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	m, err := c.Find(name)
	_, staging := os.Stat(c.path(downloadsDir, name))
	if errors.Is(err, ErrNotFound) {
		if staging != nil {
			return fmt.Errorf("%s: %w", name, ErrNotFound)
		}
		return removeFolder(c.path(downloadsDir, name)) // a folder without a manifest is not ours
	}
	return errors.Join(
		removeFolder(c.path(name)),
		removeFolder(c.path(downloadsDir, name)),
		c.removeCompiled(m.Fingerprint),
	)
}

// removeCompiled deletes a compiled form unless a cached model still uses it.
func (c Cache) removeCompiled(fingerprint string) (err error) {
	models, _ := c.List()
	if slices.ContainsFunc(models, func(m Model) bool { return m.Fingerprint == fingerprint }) {
		return nil
	}
	for _, file := range transformer.CompiledFiles(c.path(compiledDir), fingerprint) {
		err = errors.Join(err, os.Remove(file))
	}
	return err
}

// removeFolder deletes OWNER/NAME, and OWNER if nothing else is in it.
func removeFolder(dir string) error {
	err := os.RemoveAll(dir)
	_ = os.Remove(filepath.Dir(dir))
	return err
}

// path returns a path inside the cache, or "" if there is no cache folder.
func (c Cache) path(parts ...string) string {
	if c.Dir == "" {
		return ""
	}
	return filepath.Join(c.Dir, filepath.Join(parts...))
}

func checkName(name string) error {
	if !validName.MatchString(name) || strings.Contains(name, "..") {
		return fmt.Errorf("%w %q: use OWNER/NAME, such as %s", ErrInvalidName, name, Recommended)
	}
	return nil
}

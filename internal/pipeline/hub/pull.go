package hub

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/transformer"
)

// DefaultEndpoint is the address of the Hugging Face hub.
const DefaultEndpoint = "https://huggingface.co"

// ErrBusy means that another process is pulling the same model into the same cache.
var ErrBusy = errors.New("another process is pulling this model; wait for it to finish")

// Progress is the state of a pull.
type Progress struct {
	File        string // the file being downloaded; "" while the model is being compiled
	Done, Total int64  // bytes of all files, including those of an earlier attempt
}

// PullOptions configure [Cache.Pull]. The zero value is valid.
type PullOptions struct {
	Endpoint string // the value of HF_ENDPOINT; "" for [DefaultEndpoint]
	Token    string // the value of HF_TOKEN, for private and gated models
	Revision string // a branch, tag or commit; "" for [PinnedRevision], or else main
	Client   *http.Client
	Progress func(Progress) // called often, on the goroutine of Pull
}

// Pull downloads a model, verifies its checksums and compiles it. It resumes an interrupted pull,
// and keeps the files of a cached copy that are intact and current. An unsupported model is
// rejected before its weights are downloaded, and a failure leaves the cached copy as it was.
func (c Cache) Pull(ctx context.Context, name string, o PullOptions) (Model, error) {
	if err := checkName(name); err != nil {
		return Model{}, err
	}
	if c.Dir == "" {
		return Model{}, fmt.Errorf("this user has no cache folder; set %s", DirVariable)
	}
	repo, err := openRepository(ctx, name, o)
	if err != nil {
		return Model{}, err
	}
	cached, err := c.Find(name)
	if err == nil && repo.isCopiedIn(cached) {
		return cached, cached.compile()
	}
	if _, absent := os.Lstat(c.path(name)); absent == nil && errors.Is(err, ErrNotFound) {
		return Model{}, fmt.Errorf("%s exists but is not a pulled model; move it out of the cache", c.path(name))
	}
	staging := c.path(downloadsDir, name)
	if err := os.MkdirAll(staging, 0o755); err != nil {
		return Model{}, err
	}
	unlock, err := lockFolder(staging)
	if err != nil {
		return Model{}, fmt.Errorf("%s: %w", name, err)
	}
	defer unlock()
	m, err := c.stage(ctx, repo, staging, o.Progress)
	if errors.Is(err, transformer.ErrUnsupported) || errors.Is(err, transformer.ErrDamaged) {
		_ = removeFolder(staging) // resuming cannot help
	}
	if err != nil {
		return Model{}, err
	}
	return c.install(m)
}

// stage downloads and compiles a model in the staging folder.
func (c Cache) stage(ctx context.Context, repo *repository, staging string, report func(Progress)) (Model, error) {
	if report == nil {
		report = func(Progress) {}
	}
	settings, large, err := repo.selectFiles()
	if err != nil {
		return Model{}, fmt.Errorf("%s: %w", repo.name, err)
	}
	d := download{repo: repo, dir: staging, cached: c.path(repo.name), report: report}
	if err := d.begin(slices.Concat(settings, large)); err != nil {
		return Model{}, err
	}
	if err := d.fetchAll(ctx, settings); err != nil {
		return Model{}, err
	}
	if _, err := transformer.Inspect(staging); err != nil {
		return Model{}, fmt.Errorf("%s: %w", repo.name, err)
	}
	if err := d.fetchAll(ctx, large); err != nil {
		return Model{}, err
	}
	report(Progress{Done: d.total, Total: d.total})
	m, err := c.describeFolder(staging)
	if err != nil {
		return Model{}, err
	}
	m.Name = repo.name
	err = m.compile()
	m.Revision = repo.commit // only now: an error of compile must not suggest pulling again
	return m, err
}

// compile makes sure that the model loads, and that its compiled form exists.
func (m Model) compile() error {
	loaded, err := m.Open(1)
	if err != nil {
		return err
	}
	return loaded.Close()
}

// isCopiedIn reports whether a cached model is an intact copy of this commit.
func (r *repository) isCopiedIn(m Model) bool {
	settings, large, err := r.selectFiles()
	differs := func(f file) bool { return !f.matches(filepath.Join(m.Dir, f.Path)) }
	if err != nil || m.Revision != r.commit || slices.ContainsFunc(slices.Concat(settings, large), differs) {
		return false
	}
	fingerprint, err := transformer.Fingerprint(m.Dir)
	return err == nil && fingerprint == m.Fingerprint
}

// install moves a staged model into place.
func (c Cache) install(m Model) (Model, error) {
	manifest, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return Model{}, err
	}
	if err := os.WriteFile(filepath.Join(m.Dir, manifestFile), append(manifest, '\n'), 0o644); err != nil {
		return Model{}, err
	}
	previous, _ := c.Find(m.Name)
	target := c.path(m.Name)
	if err := errors.Join(os.RemoveAll(target), os.MkdirAll(filepath.Dir(target), 0o755)); err != nil {
		return Model{}, err
	}
	if err := os.Rename(m.Dir, target); err != nil {
		return Model{}, err
	}
	_ = os.Remove(filepath.Dir(m.Dir))
	m.Dir = target
	return m, c.removeCompiled(previous.Fingerprint)
}

// selectFiles returns the files to download: first the small ones that show whether the model is
// supported, then the others.
func (r *repository) selectFiles() (settings, large []file, err error) {
	for _, required := range []string{transformer.ConfigFile, transformer.TokenizerFile, transformer.WeightsFile} {
		if !slices.ContainsFunc(r.files, func(f file) bool { return f.Path == required }) {
			return nil, nil, fmt.Errorf("%w: it has no %s", transformer.ErrUnsupported, required)
		}
	}
	for _, f := range r.files {
		switch {
		case f.Path == transformer.TokenizerFile, f.Path == transformer.WeightsFile:
			large = append(large, f)
		case slices.Contains(transformer.Files(), f.Path),
			slices.Contains([]string{"LICENSE", "NOTICE", "README.md"}, f.Path):
			settings = append(settings, f)
		}
	}
	return settings, large, nil
}

func (o PullOptions) endpoint() string {
	return strings.TrimRight(cmp.Or(o.Endpoint, DefaultEndpoint), "/")
}

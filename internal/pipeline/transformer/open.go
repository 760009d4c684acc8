package transformer

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"granary.dev/granary/internal/pipeline/embed/gemm"
)

// The files that every model has.
const (
	ConfigFile    = "config.json"
	TokenizerFile = "tokenizer.json"
	WeightsFile   = "model.safetensors"
)

// Files lists the paths in a model's folder that determine its output. The list is part of every
// fingerprint, so it cannot change.
func Files() []string {
	return []string{ConfigFile, TokenizerFile, WeightsFile, modulesFile, poolingFile, sentenceFile, promptsFile}
}

// Options configure [Open]. The zero value is valid.
type Options struct {
	// CompiledDir holds compiled models. If it is "" or cannot be written, a model that is not
	// there is compiled into memory, which takes seconds at each start.
	CompiledDir string
	// Fingerprint is the expected result of [Fingerprint]. If it is set and the model has been
	// compiled, the folder is not read.
	Fingerprint string
	// Parallel bounds how many passages or pairs are computed at a time. Below 1, it is GOMAXPROCS.
	Parallel int

	kernel *gemm.Kernel // replaces gemm.Best in tests
}

// Open loads the model in a folder. The caller closes it.
func Open(dir string, o Options) (*Model, error) {
	// Also if the model is compiled already, because the caller may have read the files for their fingerprint.
	defer evictSources(dir)

	if m, err := openCompiled(o); err == nil {
		return m, nil
	}
	s, err := readSpec(dir)
	if err != nil {
		return nil, err
	}
	actual, err := Fingerprint(dir)
	if err != nil {
		return nil, err
	}
	if o.Fingerprint != "" && o.Fingerprint != actual {
		return nil, fmt.Errorf("%w: its files have the fingerprint %s, expected %s", ErrDamaged, actual, o.Fingerprint)
	}
	o.Fingerprint = actual
	if m, err := openCompiled(o); err == nil {
		return m, nil
	}
	err = compileToFile(dir, s, o)
	if err == nil {
		m, err := openCompiled(o)
		if path, _ := o.compiledPath(); err != nil {
			_ = os.Remove(path)
		}
		return m, err
	}
	if errors.Is(err, ErrDamaged) || errors.Is(err, ErrUnsupported) {
		return nil, err
	}
	var compiled bytes.Buffer
	if err := compile(dir, s, &compiled); err != nil {
		return nil, err
	}
	return load(compiled.Bytes(), o)
}

func (o Options) compiledPath() (string, error) {
	if o.CompiledDir == "" || !IsFingerprint(o.Fingerprint) {
		return "", fs.ErrNotExist
	}
	return filepath.Join(o.CompiledDir, o.Fingerprint+"-"+formatVersion+".bin"), nil
}

func openCompiled(o Options) (*Model, error) {
	path, err := o.compiledPath()
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	size, err := verifyChecksum(f)
	if err != nil {
		return nil, err
	}
	data, unmap, err := mapFile(f, size)
	if err != nil {
		return nil, err
	}
	m, err := load(data, o)
	if err != nil {
		return nil, errors.Join(err, unmap())
	}
	m.unmap = unmap
	return m, nil
}

// compileToFile writes by rename, because other processes may have the previous file mapped. It
// does not sync: the checksum detects a file that a crash has left incomplete.
func compileToFile(dir string, s spec, o Options) error {
	path, err := o.compiledPath()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(o.CompiledDir, 0o755); err != nil {
		return err
	}
	f, err := os.CreateTemp(o.CompiledDir, filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }()
	w := bufio.NewWriterSize(f, 1<<20)
	if err := errors.Join(compile(dir, s, w), w.Flush(), f.Chmod(0o644), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// CompiledFiles returns the files in dir that were compiled from a model, in any format version.
func CompiledFiles(dir, fingerprint string) []string {
	entries, _ := os.ReadDir(dir)
	var files []string
	for _, entry := range entries {
		if IsFingerprint(fingerprint) && strings.HasPrefix(entry.Name(), fingerprint+"-") {
			files = append(files, filepath.Join(dir, entry.Name()))
		}
	}
	return files
}

var fingerprintPattern = regexp.MustCompile(`^[0-9a-f]{16}$`)

// IsFingerprint reports whether s has the form of a result of [Fingerprint].
func IsFingerprint(s string) bool { return fingerprintPattern.MatchString(s) }

// Fingerprint hashes the [Files] of a model into 16 hexadecimal digits.
func Fingerprint(dir string) (string, error) {
	all := sha256.New()
	for _, name := range Files() {
		f, err := os.Open(filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return "", err
		}
		one := sha256.New()
		_, err = io.Copy(one, f)
		if err := errors.Join(err, f.Close()); err != nil {
			return "", err
		}
		_, _ = fmt.Fprintf(all, "%x  %s\n", one.Sum(nil), name)
	}
	return hex.EncodeToString(all.Sum(nil)[:8]), nil
}

// Inspect describes the model in a folder from its configuration, without reading its weights.
func Inspect(dir string) (Info, error) {
	s, err := readSpec(dir)
	return s.Info, err
}

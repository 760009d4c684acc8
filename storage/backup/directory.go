package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"granary.dev/granary/internal/atomicfile"
)

const (
	filePrefix    = "granary-"
	fileSuffix    = ".backup"
	partialSuffix = ".partial"
	timeLayout    = "20060102T150405Z"
	// A partial file that was modified within activeFor is being written. After abandonedAfter it is deleted.
	activeFor      = 5 * time.Minute
	abandonedAfter = time.Hour
)

// WriteFile writes a backup to a temporary file in the directory of path. It renames the file only after write
// has succeeded and the data is on disk, so a failure leaves an existing file unchanged.
func WriteFile(path string, write func(*os.File) error) error { return writeTagged(path, "", write) }

// writeTagged is WriteFile with a tag in the temporary file's name.
func writeTagged(path, tag string, write func(*os.File) error) error {
	f, err := createFile(path, tag)
	if err != nil {
		return err
	}
	return finish(context.Background(), f, write(f.File))
}

// temporaryFile is a pendingFile on disk.
type temporaryFile struct {
	*os.File
	path string
}

func createFile(path, tag string) (temporaryFile, error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*"+tag+partialSuffix)
	return temporaryFile{f, path}, err
}

// Commit implements pendingFile.
func (f temporaryFile) Commit(context.Context) error {
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), f.path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(f.path))
}

// Abort implements pendingFile.
func (f temporaryFile) Abort() error {
	_ = f.Close() // Commit may have closed it
	return removeFile(f.Name())
}

// Directory holds the scheduled backups of one store. The file names are its only state, so nodes
// can share it. It ignores all other files, including the backups of other stores.
type Directory struct {
	Path    string
	StoreID string
	Owner   string // identifies the cluster or server; it must differ for each copy of the store
}

// String returns the directory's path.
func (d Directory) String() string { return d.Path }

// List implements [Destination].
func (d Directory) List(_ context.Context, now time.Time) (files []File, busy bool, err error) {
	err = d.each(func(path, rest string, info fs.FileInfo) error {
		if created, err := time.Parse(timeLayout+fileSuffix, rest); err == nil {
			files = append(files, File{Name: filepath.Base(path), Created: created, Bytes: info.Size()})
		}
		busy = busy || strings.HasSuffix(rest, partialSuffix) && now.Sub(info.ModTime()) < activeFor
		return nil
	})
	return files, busy, err
}

// Add implements [Destination]. It writes a temporary file, and renames it after the verification.
func (d Directory) Add(
	_ context.Context,
	now time.Time,
	write func(io.Writer) error,
	verify func(io.Reader) error,
) (path string, err error) {
	if err := os.MkdirAll(d.Path, 0o700); err != nil {
		return "", err
	}
	err = d.each(func(path, rest string, info fs.FileInfo) error {
		if strings.HasSuffix(rest, partialSuffix) && now.Sub(info.ModTime()) > abandonedAfter {
			return removeFile(path)
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	path = filepath.Join(d.Path, d.prefix()+now.UTC().Format(timeLayout)+fileSuffix)
	return path, writeTagged(path, d.partialTag(), func(f *os.File) error {
		if err := write(f); err != nil {
			return err
		}
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return err
		}
		return verify(f)
	})
}

func (d Directory) partialTag() string { return "." + ownerTag(d.Owner) }

func (d Directory) discardInterrupted(context.Context) error {
	return d.each(func(path, rest string, _ fs.FileInfo) error {
		if strings.HasSuffix(rest, d.partialTag()+partialSuffix) {
			return removeFile(path)
		}
		return nil
	})
}

func (d Directory) sizes(_ context.Context, prefix string) (map[string]int64, error) {
	folder, _ := filepath.Split(prefix)
	entries, err := os.ReadDir(filepath.Join(d.Path, folder))
	if folder != "" && errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	sizes := make(map[string]int64)
	for _, e := range entries {
		name := folder + e.Name()
		isFile := e.Type().IsRegular() || e.Type() == fs.ModeSymlink
		if !isFile || !strings.HasPrefix(name, prefix) {
			continue
		}

		// A broken link is listed too, so that whoever needs the file reports it.
		sizes[name] = 0
		if info, err := os.Stat(filepath.Join(d.Path, name)); err == nil {
			sizes[name] = info.Size()
		}
	}
	return sizes, err
}

func (d Directory) discardUploads(ctx context.Context, prefix string, before time.Time) error {
	names, err := listNames(ctx, d, "")
	for _, name := range names {
		if !strings.HasPrefix(strings.TrimPrefix(name, hiddenPrefix), prefix) {
			continue
		}

		info, statErr := os.Stat(filepath.Join(d.Path, name))
		if statErr == nil && strings.HasSuffix(name, partialSuffix) && info.ModTime().Before(before) {
			err = errors.Join(err, d.remove(ctx, name))
		}
	}
	return err
}

// Open implements [Folder].
func (d Directory) Open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(d.Path, name))
}

func (d Directory) dataFolder() string { return dataFolderOf(d.StoreID) }

func (d Directory) listData(context.Context) (map[string]dataFile, error) {
	entries, err := os.ReadDir(filepath.Join(d.Path, d.dataFolder()))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	files := make(map[string]dataFile)
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			files[d.dataFolder()+e.Name()] = dataFile{size: info.Size()}
		}
	}
	return files, err
}

func (Directory) checkAvailable(context.Context, string, dataFile) error { return nil }

func (d Directory) create(_ context.Context, name string) (pendingFile, error) {
	path := filepath.Join(d.Path, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	return createFile(path, "")
}

// remove deletes a file. It syncs the deletion of a backup, so that a crash cannot resurrect a backup whose
// packs were deleted next.
func (d Directory) remove(_ context.Context, name string) error {
	if err := removeFile(filepath.Join(d.Path, name)); err != nil || !strings.HasSuffix(name, fileSuffix) {
		return err
	}
	return atomicfile.SyncDir(d.Path)
}

func (d Directory) prefix() string { return filePrefix + d.StoreID + "-" }

// each visits the store's files in order of their names. rest is the name without the prefix.
func (d Directory) each(visit func(path, rest string, info fs.FileInfo) error) error {
	entries, err := os.ReadDir(d.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		rest, ours := strings.CutPrefix(e.Name(), d.prefix())
		if !ours {
			continue
		}
		info, err := e.Info()
		if err == nil {
			err = visit(filepath.Join(d.Path, e.Name()), rest, info)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // another node may have deleted it
			return err
		}
	}
	return nil
}

func removeFile(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

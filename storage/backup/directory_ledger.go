package backup

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// hiddenPrefix keeps an unfinished ledger out of listings, where it would also pass for a backup in progress.
	hiddenPrefix = "."
	// backdateBy shows even in a listing that has no seconds.
	backdateBy = time.Minute
)

func (Directory) ledgerFolder() string { return "" }

func (d Directory) createLedger(_ context.Context, name string) (pendingFile, error) {
	var newestBackup time.Time
	err := d.each(func(_, rest string, info fs.FileInfo) error {
		if strings.HasSuffix(rest, fileSuffix) {
			newestBackup = info.ModTime()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	f, err := os.CreateTemp(d.Path, hiddenPrefix+name+".*"+partialSuffix)
	return backdatedFile{temporaryFile{f, filepath.Join(d.Path, name)}, newestBackup}, err
}

// backdatedFile is a pendingFile whose modification time will precede another one, unless that is zero.
type backdatedFile struct {
	temporaryFile
	before time.Time
}

// Commit implements pendingFile. It backdates the file last, because an old temporary file counts as abandoned.
func (f backdatedFile) Commit(ctx context.Context) error {
	if err := f.temporaryFile.Commit(ctx); err != nil || f.before.IsZero() {
		return err
	}

	// Some network file systems refuse this. A restore needs the ledger there too.
	_ = os.Chtimes(f.path, time.Time{}, f.before.Add(-backdateBy))
	return nil
}

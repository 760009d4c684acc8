package backup

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"
)

// prune deletes all but the newest keep backups, and then the packs and records that no kept backup needs.
// Because of this order, every listed backup is complete, and the next run finishes an interrupted one.
func prune(ctx context.Context, d Destination, keep int, lock Lock) error {
	data, err := d.listData(ctx) // listed first, so that it cannot include packs of a backup that starts later
	if err != nil {
		return err
	}
	files, busy, err := d.List(ctx, time.Now())
	if err = errors.Join(err, lock.Check(ctx)); err != nil {
		return err
	}
	for ; len(files) > keep; files = files[1:] {
		if err := d.remove(ctx, files[0].Name); err != nil {
			return err
		}
	}
	if len(data) == 0 || busy {
		return nil
	}
	needed, whole := make(map[string]bitmap), make(map[string]bool)
	for _, f := range files {
		packs, err := readManifest(ctx, d, f.Name, nil)
		if err != nil {
			return fmt.Errorf("cannot tell which data %s needs: %w", f.Name, err)
		}
		for _, p := range packs {
			live := needed[p.Path]
			live.addAll(p.Live)
			needed[p.Path], whole[p.Path] = live, whole[p.Path] || p.LiveBytes == p.Bytes
		}
	}

	var archived error
	for name := range data {
		var err error
		switch pack := strings.TrimSuffix(name, path.Ext(name)); {
		case needed[pack] == nil:
			err = d.remove(ctx, name)
		case name == pack+keysSuffix && !whole[pack]:
			err = destroyRecords(ctx, d, pack, needed[pack])
		}

		// An archived key file keeps its keys until the whole pack is deleted. That is reported, but must not
		// keep the other packs from being pruned.
		if errors.Is(err, ErrArchived) {
			archived = fmt.Errorf("cannot destroy the keys of pruned rows: %w", err)
		} else if err != nil {
			return err
		}
	}
	return archived
}

// destroyRecords removes the keys of a pack's records that are not needed.
func destroyRecords(ctx context.Context, d Destination, pack string, needed bitmap) error {
	keys, err := readKeyFile(ctx, d, pack)
	if errors.Is(err, ErrInvalid) {
		return nil // new backups do not reuse a damaged pack, so it expires with the kept backups
	}
	for i, r := range keys {
		if !needed.has(i) && r.key != (recordKey{}) {
			_, err = keys.save(ctx, d, pack, needed)
			break
		}
	}
	return err
}

// readManifest returns the packs of a backup without reading them. A self-contained backup has none.
func readManifest(ctx context.Context, from Folder, name string, keys Keyring) ([]packRef, error) {
	body, err := from.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // read-only
	r, err := NewReader(body)
	if err != nil || !r.Header.Incremental {
		return nil, err
	}
	r.openPack = func(packRef) (*packReader, error) { return nil, nil }
	if _, err := Verify(ctx, r, keys); err != nil {
		return nil, err
	}
	return r.packs, nil
}

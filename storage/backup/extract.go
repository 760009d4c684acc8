package backup

import (
	"cmp"
	"io"
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
)

// Rewrap re-encrypts a key record while it is extracted. A nil Rewrap copies the records unchanged.
type Rewrap func(storeapi.KeyRecord) (storeapi.KeyRecord, error)

// ExtractTenant copies what a restore of one tenant needs into a smaller, unsigned backup. The output is
// complete only if the input is intact.
func ExtractTenant(out io.Writer, r *Reader, tenant string, rewrap Rewrap) error {
	content := []string{"files", "attempts", "chunks", "vectors", "blobs", "blob_parts", "indexes", "index_parts"}
	return extract(
		out,
		r,
		rewrap,
		func(table string) bool { return isLedgerTable(table) || slices.Contains(content, table) },
		func(owner []byte) bool {
			return string(owner) == tenant || r.table.Name == "tenant_keys" && string(owner) == storeapi.StoreKeys
		},
	)
}

// ExtractLedger is like [ExtractTenant], for the keys, journals and receipts of all tenants.
func ExtractLedger(out io.Writer, r *Reader, rewrap Rewrap) error {
	return extract(out, r, rewrap, isLedgerTable, isNotMasterKey)
}

// ExtractErasable is [ExtractLedger] with the lists of files and conversations, in which a replay looks for what to erase.
func ExtractErasable(out io.Writer, r *Reader, rewrap Rewrap) error {
	wantsTable := func(table string) bool { return isLedgerTable(table) || table == "files" || table == "shelf" }
	return extract(out, r, rewrap, wantsTable, isNotMasterKey)
}

func isNotMasterKey(owner []byte) bool { return string(owner) != storeapi.MasterKeys }

func extract(
	out io.Writer,
	r *Reader,
	rewrap Rewrap,
	wantsTable func(string) bool,
	wantsOwner func([]byte) bool,
) error {
	w, err := NewWriter(out, r.Header)
	for err == nil && r.NextTable() {
		if !wantsTable(r.table.Name) {
			continue
		}
		for err = w.StartTable(r.table); err == nil && r.Next(); {
			switch {
			case !wantsOwner(r.Bytes("tenant")):
			case r.table.Name == "tenant_keys":
				err = copyKeys(w, r, rewrap)
			default:
				err = w.WriteRow(r.values)
			}
		}
	}
	if err = cmp.Or(err, r.err); err != nil {
		return err
	}
	return w.Close(nil)
}

func copyKeys(w *Writer, r *Reader, rewrap Rewrap) error {
	record, row := keyRecord(r), slices.Clone(r.values)
	if rewrap == nil || record.Destroyed() {
		return w.WriteRow(row)
	}
	record, err := rewrap(record)
	if err != nil {
		return err
	}
	for i, column := range r.table.Columns {
		switch column {
		case "wrapped":
			row[i] = record.Wrapped
		case "master":
			row[i] = record.Master
		}
	}
	return w.WriteRow(row)
}

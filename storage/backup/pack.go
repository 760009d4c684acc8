package backup

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"math"
	"regexp"
	"time"
)

// The file of an incremental backup is a manifest: it selects records of packs, which backups share. A record is
// one row, or all parts of one blob. A pack never changes.
//
// Each record is encrypted with its own hash, and the hashes are in the pack's key file. The key file has two
// uses: it lists the rows that are backed up already, and pruning can destroy one record by zeroing its key,
// without rewriting the pack.

const (
	packSuffix = ".pack"
	keysSuffix = ".keys"
	// A pack ends with the record that reaches one of these limits.
	packTarget     = 64 << 20
	maxPackRecords = 1 << 20
	keySize        = 16
	maxKeyFile     = maxPackRecords * (keySize + binary.MaxVarintLen64)
)

// packPath matches valid pack names. It prevents path traversal by an untrusted manifest.
var packPath = regexp.MustCompile(`^granary-[\w-]+\.data/[A-Z2-7]{26,64}$`)

// Folder opens the files in a backup's directory. Names have forward slashes. The error for a missing file is
// fs.ErrNotExist.
type Folder interface {
	Open(ctx context.Context, name string) (io.ReadCloser, error)
}

// packRef is a manifest's selection from one pack.
type packRef struct {
	Path    string    `json:"path"` // without a suffix
	Bytes   int64     `json:"bytes"`
	SHA256  []byte    `json:"sha256"`
	Checked time.Time `json:"checked"` // when the pack was last read back
	// Live is the set of selected records, LiveBytes is their size, and KeysSHA256 is their [keyFile.digest].
	Live       bitmap `json:"live"`
	LiveBytes  int64  `json:"live_bytes"`
	KeysSHA256 []byte `json:"keys_sha256"`

	table Table
}

// bitmap is a set of record numbers.
type bitmap []byte

func (b bitmap) has(i int) bool { return i/8 < len(b) && b[i/8]&(1<<(i%8)) != 0 }

func (b *bitmap) add(i int) {
	b.grow(i/8 + 1)
	(*b)[i/8] |= 1 << (i % 8)
}

func (b *bitmap) addAll(other bitmap) {
	b.grow(len(other))
	for i, bits := range other {
		(*b)[i] |= bits
	}
}

func (b *bitmap) grow(size int) { *b = append(*b, make([]byte, max(0, size-len(*b)))...) }

// recordKey identifies and encrypts a record. It is zero once the record is destroyed.
type recordKey [keySize]byte

// stream returns the cipher of the record in a pack. The pack's random name is the IV.
func (k recordKey) stream(path string) cipher.Stream {
	block, _ := aes.NewCipher(k[:]) // the size is valid
	return cipher.NewCTR(block, []byte(path[len(path)-aes.BlockSize:]))
}

type record struct {
	key  recordKey
	size uint32
}

// keyFile lists the records of a pack in order.
type keyFile []record

func (f keyFile) encode(live bitmap) []byte {
	out := make([]byte, 0, len(f)*(keySize+2))
	for i, r := range f {
		if !live.has(i) {
			r.key = recordKey{}
		}
		out = binary.AppendUvarint(append(out, r.key[:]...), uint64(r.size))
	}
	return out
}

// digest covers only the live keys, so it stays valid when others are destroyed.
func (f keyFile) digest(live bitmap) []byte {
	sum := sha256.Sum256(f.encode(live))
	return sum[:]
}

// save replaces the key file of a pack, with only the live keys.
func (f keyFile) save(ctx context.Context, to Destination, path string, live bitmap) (size int, err error) {
	w, err := to.create(ctx, path+keysSuffix)
	if err != nil {
		return 0, err
	}
	size, err = w.Write(f.encode(live))
	return size, finish(ctx, w, err)
}

func readKeyFile(ctx context.Context, from Folder, path string) (keyFile, error) {
	body, err := openShared(ctx, from, path+keysSuffix)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(body, maxKeyFile))
	if err = errors.Join(err, body.Close()); err != nil {
		return nil, err
	}
	f := make(keyFile, 0, len(data)/(keySize+1))
	for len(data) > 0 {
		size, n := binary.Uvarint(data[min(keySize, len(data)):])
		if n <= 0 || size > math.MaxUint32 {
			return nil, damaged(path + keysSuffix)
		}
		f, data = append(f, record{recordKey(data), uint32(size)}), data[keySize+n:]
	}
	return f, nil
}

// readKeys reads the pack's key file, and checks the keys of the live records.
func (p *packRef) readKeys(ctx context.Context, from Folder) (keyFile, error) {
	f, err := readKeyFile(ctx, from, p.Path)
	if err == nil && string(f.digest(p.Live)) != string(p.KeysSHA256) {
		return nil, Invalidf("%s does not match: it is corrupt, or the backup was pruned", p.Path+keysSuffix)
	}
	return f, err
}

// check reads the whole pack and verifies its checksum.
func (p *packRef) check(ctx context.Context, from Folder) error {
	body, err := openShared(ctx, from, p.Path+packSuffix)
	if err != nil {
		return err
	}
	digest := sha256.New()
	_, err = io.Copy(digest, body)
	if err = errors.Join(err, body.Close(), ctx.Err()); err == nil && string(digest.Sum(nil)) != string(p.SHA256) {
		return damaged(p.Path + packSuffix)
	}
	return err
}

func openShared(ctx context.Context, from Folder, name string) (io.ReadCloser, error) {
	if from == nil {
		return nil, Invalidf(
			"an incremental backup cannot be read from a stream; name its file in the backup directory",
		)
	}
	body, err := from.Open(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, Invalidf("the backup is incremental, and %s is missing beside it", name)
	}
	return body, err
}

func damaged(name string) error { return Invalidf("%s is truncated, corrupt or altered", name) }

package auditchain

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Head is the last position of a chain.
type Head struct {
	Chain  string `json:"chain"` // journal/kb/handbook, accesses/node#boot
	Seq    int64  `json:"seq"`
	Hash   []byte `json:"hash,omitempty"`
	Erased int64  `json:"erased,omitempty"` // entries up to here were erased or removed by retention
	Anchor []byte `json:"anchor,omitempty"` // streams only: the hash at Erased, from which the chain continues
}

const (
	journalPrefix  = "journal/"
	accessesPrefix = "accesses/"
)

func journalChain(id storeapi.Identity) string { return journalPrefix + id.Kind + "/" + id.ID }

func streamChain(stream string) string { return accessesPrefix + stream }

func sameHead(a, b Head) bool {
	return a.Chain == b.Chain && a.Seq == b.Seq && a.Erased == b.Erased && bytes.Equal(a.Hash, b.Hash)
}

// body is the signed content of a checkpoint. Heads lists the chains that changed since the
// previous checkpoint. A periodic full checkpoint lists all; FullAt is the number of the latest
// one.
type body struct {
	Tenant string    `json:"tenant"`
	Number int64     `json:"number"`
	Time   time.Time `json:"time"`
	Prev   []byte    `json:"prev,omitempty"` // hash of the previous checkpoint
	FullAt int64     `json:"full_at"`
	Heads  []Head    `json:"heads"`
	Chains int       `json:"chains"` // number of all chains
	// Ended lists streams that retention removed completely; they no longer count as chains. A
	// full checkpoint repeats those that ended since the previous full one.
	Ended []Head `json:"ended,omitempty"`
	Base  int64  `json:"base,omitempty"` // earlier checkpoints were removed by retention
	Root  []byte `json:"root"`           // digest of the heads of all chains
}

// fullEvery bounds how many checkpoints are read to know all heads.
const fullEvery = 64

// heads are the heads of all chains.
type heads map[string]Head

// root hashes all heads in the order of their chains' names.
func (h heads) root() []byte {
	b := []byte("granary audit heads 1\x00")
	for _, chain := range slices.Sorted(maps.Keys(h)) {
		x := h[chain]
		b = storeapi.AppendField(b, chain)
		b = storeapi.AppendField(b, strconv.FormatInt(x.Seq, 10)+" "+strconv.FormatInt(x.Erased, 10))
		b = storeapi.AppendField(b, x.Hash)
	}
	sum := sha256.Sum256(b)
	return sum[:]
}

// parseBody reads a checkpoint's body.
func parseBody(c storeapi.Checkpoint) (body, error) {
	var b body
	d := json.NewDecoder(bytes.NewReader(c.Body))
	d.DisallowUnknownFields()
	if err := d.Decode(&b); err != nil {
		return b, fmt.Errorf("%w: checkpoint %d cannot be read: %w", storeapi.ErrCorrupt, c.Number, err)
	}
	return b, nil
}

// signedBytes returns the message that a checkpoint's signature covers.
func signedBytes(b []byte) []byte { return append([]byte("granary audit checkpoint 1\x00"), b...) }

// HashOf is the hash of a checkpoint, which the next one names.
func HashOf(c storeapi.Checkpoint) []byte {
	b := []byte("granary audit checkpoint link 1\x00")
	b = storeapi.AppendField(b, c.Body)
	b = storeapi.AppendField(b, c.KeyID)
	b = storeapi.AppendField(b, c.Signature)
	sum := sha256.Sum256(b)
	return sum[:]
}

package auditchain

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Problem is one verification failure.
type Problem struct {
	Chain string `json:"chain"` // the chain, "checkpoints", or "export"
	Seq   int64  `json:"seq"`   // position of the event, record, checkpoint or export item
	What  string `json:"what"`
}

// String is the problem in one line.
func (p Problem) String() string { return fmt.Sprintf("%s %d: %s", p.Chain, p.Seq, p.What) }

// Erasure reports an erased journal. It is not a failure, but an auditor should check it.
type Erasure struct {
	Chain string `json:"chain"`
	Seq   int64  `json:"seq"` // last erased sequence number
}

// Report is what a verification found.
type Report struct {
	Tenant   string    `json:"tenant"`
	Problems []Problem `json:"problems"` // in the order they were found, at most maxProblems
	More     int64     `json:"more,omitempty"`
	Erased   []Erasure `json:"erased,omitempty"`

	Journals    int64 `json:"journals"`
	Events      int64 `json:"events"`
	Streams     int64 `json:"streams"`
	Accesses    int64 `json:"accesses"`
	Checkpoints int64 `json:"checkpoints"`
	// Uncovered counts the entries after the last checkpoint, which only their hash chains protect.
	Uncovered int64 `json:"uncovered"`
	// Retired counts the access records removed by retention, as attested by signed checkpoints.
	// First is the checkpoint from which the rest is verified (1 if none was retired), and
	// FirstTime is when it was created.
	Retired   int64     `json:"retired,omitempty"`
	First     int64     `json:"first"`
	FirstTime time.Time `json:"first_time"`

	// Last is the number of the last checkpoint, and LastHash its hash. Stored elsewhere, they
	// reveal a rollback of the whole database.
	Last     int64     `json:"last"`
	LastHash []byte    `json:"last_hash,omitempty"`
	LastTime time.Time `json:"last_time"`

	hashes map[int64][]byte // of all checkpoints
}

// Expect checks that the audit log contains a previously recorded checkpoint, given as number:hash
// in hex. A store that was rolled back does not contain it.
func (r *Report) Expect(known string) {
	number, hash, ok := strings.Cut(known, ":")
	n, err := strconv.ParseInt(number, 10, 64)
	if !ok || err != nil {
		r.Problems = append(r.Problems, Problem{
			Chain: "checkpoints",
			What:  "the expected checkpoint must have the form number:hash",
		})
		return
	}
	if got, there := r.hashes[n]; !there || hex.EncodeToString(got) != strings.ToLower(hash) {
		r.Problems = append(r.Problems, Problem{
			Chain: "checkpoints",
			Seq:   n,
			What:  "does not match the expected checkpoint: the store was rolled back or recreated",
		})
	}
}

// OK reports whether nothing is wrong.
func (r *Report) OK() bool { return len(r.Problems) == 0 }

const maxProblems = 100

// attestedHash is the hash that a checkpoint records for a position in a chain.
type attestedHash struct {
	hash       []byte
	checkpoint int64
}

// Verifier verifies an export item by item.
type Verifier struct {
	keys   PublicKeys
	report Report
	items  int64
	ended  bool
	begun  bool

	prev         []byte // hash of the last checkpoint
	last         body
	heads        heads
	endedStreams heads // streams that retention removed completely
	attested     map[string]map[int64]attestedHash
	want         Header // the checkpoint head that the header declares
	lastChecked  bool   // the last checkpoint was compared with want

	cur  *chainCursor
	seen map[string]bool
}

// chainCursor is the position in the chain being verified.
type chainCursor struct {
	chain  string
	row    Journal // journals only: the owner row before the events
	stream Stream  // streams only
	from   int64   // streams only: records up to here are retired
	at     storeapi.Chain
	broken bool // the previous hash is unknown, so the next link cannot be checked
}

// NewVerifier returns a verifier that trusts the given keys.
func NewVerifier(keys PublicKeys) *Verifier {
	return &Verifier{
		keys:         keys,
		report:       Report{hashes: make(map[int64][]byte)},
		heads:        heads{},
		endedStreams: heads{},
		attested:     make(map[string]map[int64]attestedHash),
		seen:         make(map[string]bool),
	}
}

func (v *Verifier) problem(chain string, seq int64, format string, args ...any) {
	if len(v.report.Problems) >= maxProblems {
		v.report.More++
		return
	}
	v.report.Problems = append(v.report.Problems, Problem{Chain: chain, Seq: seq, What: fmt.Sprintf(format, args...)})
}

// Add verifies the next item.
func (v *Verifier) Add(i Item) {
	if v.ended {
		v.problem("export", v.items, "unexpected data after the end marker")
		return
	}
	if (i.Header != nil) == v.begun {
		v.problem("export", v.items, "the header is duplicated or is not the first item")
		return
	}
	switch {
	case i.Header != nil:
		v.header(*i.Header)
	case i.Checkpoint != nil:
		v.checkpoint(*i.Checkpoint)
	case i.Journal != nil:
		v.journal(*i.Journal)
	case i.Event != nil:
		v.event(i.Event)
	case i.JournalEnd != nil:
		v.journalEnd(*i.JournalEnd)
	case i.Stream != nil:
		v.stream(*i.Stream)
	case i.Access != nil:
		v.access(i.Access)
	case i.Unreadable != nil:
		v.unreadable(*i.Unreadable)
	case i.End != nil:
		v.end(*i.End)
		return
	default:
		v.problem("export", v.items, "empty item")
	}
	v.items++
}

func (v *Verifier) header(h Header) {
	v.begun, v.want, v.report.Tenant = true, h, h.Tenant
	if h.Format != Format {
		v.problem("export", 0, "unsupported format %q; this verifier reads %q", h.Format, Format)
	}
}

func (v *Verifier) checkpoint(c Checkpoint) {
	v.report.Checkpoints++
	full := storeapi.Checkpoint{
		Tenant:    v.report.Tenant,
		Number:    c.Number,
		Body:      c.Body,
		KeyID:     c.KeyID,
		Signature: c.Signature,
	}
	defer func() {
		v.prev = HashOf(full)
		v.report.Last, v.report.LastHash = c.Number, v.prev
		v.report.hashes[c.Number] = v.prev
	}()
	if v.report.Checkpoints == 1 {
		v.report.First = c.Number
	} else if c.Number != v.report.Last+1 {
		v.problem("checkpoints", v.report.Last+1, "missing: the next one is %d", c.Number)
	}
	key, known := v.keys[c.KeyID]
	switch {
	case !known:
		v.problem(
			"checkpoints",
			c.Number,
			"signed with the unknown key %q: if the audit key was replaced, the previous public key is needed too",
			c.KeyID,
		)
	case !ed25519.Verify(key, signedBytes(c.Body), c.Signature):
		v.problem("checkpoints", c.Number, "invalid checkpoint signature")
	}
	b, err := parseBody(full)
	switch {
	case err != nil:
		v.problem("checkpoints", c.Number, "cannot be read")
		return
	case b.Tenant != v.report.Tenant:
		v.problem("checkpoints", c.Number, "belongs to tenant %q", b.Tenant)
		return
	case b.Number != c.Number:
		v.problem("checkpoints", c.Number, "was replaced with checkpoint %d", b.Number)
		return
	case c.Number == v.report.First && c.Number > 1 && b.FullAt != b.Number:
		v.problem("checkpoints", c.Number, "cannot be verified without the previous checkpoint, which is missing")
	case !bytes.Equal(b.Prev, v.prev) && (c.Number != v.report.First || c.Number == 1):
		v.problem("checkpoints", c.Number, "does not link to the previous checkpoint")
	case b.Time.Before(v.last.Time):
		v.problem("checkpoints", c.Number, "is older than the previous checkpoint")
	}
	if c.Number == v.report.First {
		v.report.FirstTime = b.Time
	}
	v.fold(b)
	v.last, v.report.LastTime = b, b.Time
}

// fold applies the chain heads of a checkpoint.
func (v *Verifier) fold(b body) {
	for _, h := range b.Ended {
		if v.heads[h.Chain].Seq <= h.Seq {
			delete(v.heads, h.Chain)
			v.endedStreams[h.Chain] = h
		}
	}
	for _, h := range b.Heads {
		was := v.heads[h.Chain]
		if h.Seq < was.Seq || h.Erased < max(was.Erased, v.endedStreams[h.Chain].Seq) {
			v.problem("checkpoints", b.Number, "%s moves backwards from %d to %d", h.Chain, was.Seq, h.Seq)
		}
		v.heads[h.Chain] = h
		if v.attested[h.Chain] == nil {
			v.attested[h.Chain] = make(map[int64]attestedHash)
		}
		if _, there := v.attested[h.Chain][h.Seq]; !there {
			v.attested[h.Chain][h.Seq] = attestedHash{h.Hash, b.Number}
		}
	}
	if b.Chains != len(v.heads) || !bytes.Equal(b.Root, v.heads.root()) {
		v.problem("checkpoints", b.Number, "the chain heads do not match the checkpoint's digest")
	}
}

// checkLastCheckpoint compares the exported checkpoints with the head that the store recorded.
func (v *Verifier) checkLastCheckpoint() {
	if v.lastChecked {
		return
	}
	v.lastChecked = true
	if first := v.report.First; first > 1 && first > v.last.Base {
		v.problem("checkpoints", 1, "missing up to %d, and no checkpoint records their removal by retention", first-1)
	}
	switch {
	case v.report.Last < v.want.Checkpoints:
		v.problem("checkpoints", v.report.Last+1, "missing: %d were created", v.want.Checkpoints)
	case v.report.Last == v.want.Checkpoints && !bytes.Equal(v.report.LastHash, v.want.Hash):
		v.problem("checkpoints", v.report.Last, "does not match its recorded hash")
	case v.want.Checkpoints == 0 && v.report.Last > 1:
		v.problem("checkpoints", v.report.Last, "the record of the checkpoint count is missing")
	}
}

// openChain starts verifying a chain.
func (v *Verifier) openChain(w *chainCursor) {
	v.checkLastCheckpoint()
	v.closeChain()
	v.cur, v.seen[w.chain] = w, true
}

// closeChain finishes the current chain. A stream has no end marker; the next item ends it.
func (v *Verifier) closeChain() {
	w := v.cur
	v.cur = nil
	switch {
	case w == nil:
	case w.stream.Stream == "":
		v.problem("export", v.items, "%s has no end marker", w.chain)
	default:
		if w.at.Seq < w.stream.Seq {
			v.problem(w.chain, w.at.Seq+1, "the tail is missing: the stream head is at %d", w.stream.Seq)
		}
		v.checkTail(w)
	}
}

// compare checks the current position of a chain against the checkpoints.
func (v *Verifier) compare(seq int64, hash []byte) {
	m, ok := v.attested[v.cur.chain][seq]
	if ok && !bytes.Equal(m.hash, hash) {
		v.problem(v.cur.chain, seq, "does not match checkpoint %d", m.checkpoint)
	}
	if ok && seq == v.heads[v.cur.chain].Seq {
		v.report.Uncovered -= seq - v.cur.from
	}
}

// end handles the end marker of the export.
func (v *Verifier) end(e End) {
	v.checkLastCheckpoint()
	v.closeChain()
	v.ended = true
	if e.Items != v.items {
		v.problem("export", v.items, "found %d of %d items", v.items, e.Items)
	}
	for _, chain := range sortedKeys(v.endedStreams) {
		if !v.seen[chain] {
			v.report.Retired += v.endedStreams[chain].Seq
		}
	}
	for _, chain := range sortedKeys(v.heads) {
		if !v.seen[chain] {
			v.problem(chain, 1, "the chain is missing: checkpoint %d covers it up to %d",
				v.attested[chain][v.heads[chain].Seq].checkpoint, v.heads[chain].Seq)
		}
	}
}

// Report returns the result. Call it after all items were added.
func (v *Verifier) Report() *Report {
	if !v.ended {
		v.problem("export", v.items, "truncated: the end marker is missing")
		v.ended = true
	}
	v.report.Uncovered = max(0, v.report.Uncovered)
	return &v.report
}

// Read verifies an export file. It returns an error only if the input cannot be read; verification
// failures are in the report.
func Read(r io.Reader, keys PublicKeys) (*Report, error) {
	v := NewVerifier(keys)
	d := json.NewDecoder(r)
	d.DisallowUnknownFields()
	for {
		var i Item
		err := d.Decode(&i)
		if errors.Is(err, io.EOF) {
			return v.Report(), nil
		}
		var syntax *json.SyntaxError
		var wrong *json.UnmarshalTypeError
		switch {
		case err == nil:
			v.Add(i)
		case errors.As(err, &syntax), errors.As(err, &wrong), errors.Is(err, io.ErrUnexpectedEOF), v.begun:
			v.problem("export", v.items, "unreadable from this point: %v", err)
			v.ended = true
			return v.Report(), nil
		default:
			return nil, fmt.Errorf("trail: not an audit log export: %w", err)
		}
	}
}

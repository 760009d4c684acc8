package searchlog

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

const (
	// MinAskers is how many members must have asked a question before it is a frequent query. With two, each of them
	// could tell that there is one other.
	MinAskers = 3
	// maxCandidates exceeds [MaxQuestions], because a question has to wait until others ask it too.
	maxCandidates = 2000
)

// candidate is a question of members that is no frequent query yet. Its text is not stored: the last of its askers
// brings it along.
type candidate struct {
	query string // only while it is pending

	Searches int64     `json:"n"`
	Last     time.Time `json:"last"`
	// Askers tells the members apart. A tag differs for each question, so it means nothing without the text.
	Askers []uint16 `json:"askers"`
}

// candidates has them by a hash of their [kb.QuestionKey].
type candidates map[string]candidate

func candidateKey(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:12])
}

func askerTag(key, member string) uint16 {
	sum := sha256.Sum256([]byte(principal.Fold(member) + "\x00" + key))
	return binary.BigEndian.Uint16(sum[:])
}

// with counts a question, and returns the candidates. It accepts nil.
func (cs candidates) with(hash string, c candidate) candidates {
	if cs == nil {
		cs = make(candidates)
	}

	was := cs[hash]
	c.Searches += was.Searches
	if was.Last.After(c.Last) {
		c.Last = was.Last
	}
	if was.query != "" {
		c.query = was.query
	}

	askers := slices.Concat(was.Askers, c.Askers)
	slices.Sort(askers)
	askers = slices.Compact(askers)
	c.Askers = askers[:min(len(askers), MinAskers)]

	if cs[hash] = c; len(cs) > 2*maxCandidates { // amortized, to keep searches cheap
		cs.prune()
	}
	return cs
}

// prune keeps the questions with the most askers, and of those the newest.
func (cs candidates) prune() {
	if len(cs) <= maxCandidates {
		return
	}

	hashes := slices.SortedFunc(maps.Keys(cs), func(a, b string) int {
		if more := len(cs[b].Askers) - len(cs[a].Askers); more != 0 {
			return more
		}
		return cs[b].Last.Compare(cs[a].Last)
	})
	for _, hash := range hashes[maxCandidates:] {
		delete(cs, hash)
	}
}

// countQuery counts a query among the frequent ones, or among the candidates if a member has made it.
func (l *Log) countQuery(member string, q Question) {
	key := kb.QuestionKey(q.Query)
	switch {
	case key == "":
	case member == "":
		l.Queries = l.Queries.with(key, q)
	default:
		asked := candidate{query: q.Query, Searches: 1, Last: q.Last, Askers: []uint16{askerTag(key, member)}}
		l.Candidates = l.Candidates.with(candidateKey(key), asked)
	}
}

// promote makes frequent queries of the pending candidates that enough members have asked. That an application has
// made the same query is not enough, or its count would confirm a guess.
func (l *Log) promote() {
	for hash, c := range l.Candidates {
		key := Key(c.query)
		if wasPromoted := l.Queries[key].ByMembers > 0; key != "" && (wasPromoted || len(c.Askers) >= MinAskers) {
			q := Question{Query: c.query, Searches: c.Searches, ByMembers: c.Searches, Last: c.Last}
			l.Queries = l.Queries.with(key, q)
			delete(l.Candidates, hash)
		}
	}
}

package tokenizer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/transformer/section"
)

// maxTokenID bounds the memory that a vocabulary with gaps can take.
const maxTokenID = 1 << 22

// Compile writes the tables of a tokenizer.json, for [Load].
func Compile(source []byte, w *section.Writer) error {
	var d definition
	if err := json.Unmarshal(source, &d); err != nil {
		return err
	}
	if _, err := d.assemble(0); err != nil {
		return err
	}
	m := &d.Model
	if err := m.check(); err != nil {
		return err
	}
	pieces, scores, err := m.readPieces()
	if err != nil {
		return err
	}
	v := newVocabulary(pieces)
	if err := m.resolveUnknown(v, scores); err != nil {
		return err
	}
	pairs, results, err := compileMerges(v, m.Merges)
	if err != nil {
		return err
	}
	m.Vocab, m.Merges = nil, nil
	header, err := json.Marshal(d)
	section.Write(w, header)
	v.write(w)
	section.Write(w, scores)
	section.Write(w, pairs)
	section.Write(w, results)
	return err
}

// check rejects unsupported models. It infers the type, which older files do not state.
func (m *modelDefinition) check() error {
	switch {
	case m.Type != "":
	case m.Merges != nil:
		m.Type = "BPE"
	case bytes.HasPrefix(m.Vocab, []byte("[")):
		m.Type = "Unigram"
	default:
		m.Type = "WordPiece"
	}
	switch {
	case m.Type != "WordPiece" && m.Type != "Unigram" && m.Type != "BPE":
		return fmt.Errorf("%w model %q", ErrUnsupported, m.Type)
	case m.ByteFallback:
		return fmt.Errorf("%w option byte_fallback", ErrUnsupported)
	case m.Type == "BPE" && (m.Prefix != "" || m.Suffix != "" || m.FuseUnknown):
		return fmt.Errorf("%w BPE with a subword prefix, a suffix or fuse_unk", ErrUnsupported)
	}
	return nil
}

// readPieces returns the vocabulary in the order of its ids, and a Unigram model's scores.
func (m *modelDefinition) readPieces() (pieces []string, scores []float64, err error) {
	if m.Type == "Unigram" {
		var entries [][2]any
		err := json.Unmarshal(m.Vocab, &entries)
		for _, entry := range entries {
			piece, isText := entry[0].(string)
			score, isNumber := entry[1].(float64)
			if !isText || !isNumber {
				return nil, nil, fmt.Errorf("invalid vocabulary entry %v", entry)
			}
			pieces, scores = append(pieces, piece), append(scores, score)
		}
		return pieces, scores, err
	}
	var ids map[string]int
	err = json.Unmarshal(m.Vocab, &ids)
	for piece, id := range ids {
		if id < 0 || id >= maxTokenID {
			return nil, nil, fmt.Errorf("invalid token id %d", id)
		}
		if id >= len(pieces) {
			pieces = append(pieces, make([]string, id+1-len(pieces))...)
		}
		pieces[id] = piece
	}
	return pieces, nil, err
}

// resolveUnknown sets the id and the score of the unknown token.
func (m *modelDefinition) resolveUnknown(v *vocabulary, scores []float64) error {
	const unknownPenalty = 10
	if m.Type != "Unigram" {
		m.UnknownID, _ = v.find(m.UnknownToken)
	}
	if int(m.UnknownID) >= v.size() || m.UnknownID < 0 && m.Type != "BPE" {
		return errors.New("the unknown token is not in the vocabulary")
	}
	if len(scores) > 0 {
		m.UnknownScore = slices.Min(scores) - unknownPenalty
	}
	return nil
}

// merge is a rule of a BPE model: "left right" in older files, ["left", "right"] in newer ones.
type merge [2]string

func (m *merge) UnmarshalJSON(data []byte) error {
	if !bytes.HasPrefix(data, []byte(`"`)) {
		return json.Unmarshal(data, (*[2]string)(m))
	}
	var both string
	err := json.Unmarshal(data, &both)
	m[0], m[1], _ = strings.Cut(both, " ")
	return err
}

// compileMerges returns the tables of [bpe].
func compileMerges(v *vocabulary, merges []merge) (pairs, results []uint64, err error) {
	rules := make(map[uint64]uint64, len(merges))
	for rank, m := range merges {
		left, _ := v.find(m[0])
		right, _ := v.find(m[1])
		merged, _ := v.find(m[0] + m[1])
		if min(left, right, merged) < 0 {
			return nil, nil, fmt.Errorf("the merge %q is not in the vocabulary", m)
		}
		rules[pairKey(left, right)] = pairKey(int32(rank), merged)
	}
	pairs = slices.Sorted(maps.Keys(rules))
	for _, pair := range pairs {
		results = append(results, rules[pair])
	}
	return pairs, results, nil
}

package tokenizer

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"granary.dev/granary/internal/pipeline/transformer/section"
)

// definition is tokenizer.json.
type definition struct {
	AddedTokens   []addedToken    `json:"added_tokens"`
	Normalizer    *component      `json:"normalizer"`
	PreTokenizer  *component      `json:"pre_tokenizer"`
	PostProcessor *component      `json:"post_processor"`
	Model         modelDefinition `json:"model"`
}

// component has the fields of all supported normalizers, pre-tokenizers and post-processors.
type component struct {
	Type string `json:"type"`

	Normalizers  []*component `json:"normalizers"`
	CleanText    bool         `json:"clean_text"`
	ChineseChars bool         `json:"handle_chinese_chars"`
	StripAccents *bool        `json:"strip_accents"`
	Lowercase    bool         `json:"lowercase"`
	StripLeft    bool         `json:"strip_left"`
	StripRight   bool         `json:"strip_right"`
	Pattern      pattern      `json:"pattern"`
	Content      string       `json:"content"`
	CharMap      []byte       `json:"precompiled_charsmap"`

	PreTokenizers  []*component `json:"pretokenizers"`
	Replacement    string       `json:"replacement"`
	AddPrefixSpace *bool        `json:"add_prefix_space"`
	PrependScheme  *string      `json:"prepend_scheme"`
	Split          *bool        `json:"split"`
	UseRegex       *bool        `json:"use_regex"`
	Behavior       string       `json:"behavior"`
	Invert         bool         `json:"invert"`

	Processors    []*component                     `json:"processors"`
	Single        []templateItem                   `json:"single"`
	Pair          []templateItem                   `json:"pair"`
	SpecialTokens map[string]struct{ IDs []int32 } `json:"special_tokens"`
	Cls           [2]json.RawMessage               `json:"cls"` // text and id
	Sep           [2]json.RawMessage               `json:"sep"`
}

// pattern is a literal string or a regular expression.
type pattern struct{ String, Regex string }

func (p pattern) source() string { return regexp.QuoteMeta(p.String) + p.Regex }

type modelDefinition struct {
	Type         string  `json:"type"`
	UnknownToken string  `json:"unk_token"`
	UnknownID    int32   `json:"unk_id"`
	UnknownScore float64 `json:"unk_score"` // set by Compile
	Prefix       string  `json:"continuing_subword_prefix"`
	Suffix       string  `json:"end_of_word_suffix"`
	MaxWord      int     `json:"max_input_chars_per_word"`
	FuseUnknown  bool    `json:"fuse_unk"`
	ByteFallback bool    `json:"byte_fallback"`
	IgnoreMerges bool    `json:"ignore_merges"`

	// Compile replaces these with tables.
	Vocab  json.RawMessage `json:"vocab,omitempty"`
	Merges []merge         `json:"merges,omitempty"`
}

// Load reads what [Compile] wrote. The tokenizer shares memory with r.
func Load(r *section.Reader) (*Tokenizer, error) {
	header, v := section.Read[byte](r, section.AnyLength), readVocabulary(r)
	scores := section.Read[float64](r, section.AnyLength)
	pairs := section.Read[uint64](r, section.AnyLength)
	results := section.Read[uint64](r, len(pairs))
	var d definition
	if err := errors.Join(r.Err, json.Unmarshal(header, &d)); err != nil {
		return nil, err
	}
	t, err := d.assemble(v.size())
	if err != nil {
		return nil, err
	}
	switch m := d.Model; m.Type {
	case "WordPiece":
		t.model = &wordPiece{vocabulary: v, unknown: m.UnknownID, prefix: m.Prefix, maxWord: m.MaxWord}
	case "Unigram":
		t.model = &unigram{vocabulary: v, scores: scores, unknown: m.UnknownID, unknownScore: m.UnknownScore}
	default:
		t.model = &bpe{
			vocabulary:   v,
			pairs:        pairs,
			results:      results,
			unknown:      m.UnknownID,
			ignoreMerges: m.IgnoreMerges,
		}
	}
	return t, nil
}

// assemble builds everything but the model, whose vocabulary has the given size.
func (d *definition) assemble(size int) (t *Tokenizer, err error) {
	t = &Tokenizer{raw: addedTokens{}, normalized: addedTokens{}, size: size}
	if t.normalize, err = newNormalizer(d.Normalizer); err != nil {
		return nil, err
	}
	if t.split, err = newSplitter(d.PreTokenizer); err != nil {
		return nil, err
	}
	if t.template, err = newTemplate(d.PostProcessor); err != nil {
		return nil, err
	}
	ids := t.template.ids()
	for _, token := range d.AddedTokens {
		ids = append(ids, token.ID)
		if token.Normalized {
			token.Content = t.normalize(token.Content)
			t.normalized.add(token)
		} else {
			t.raw.add(token)
		}
	}
	for _, id := range ids {
		if id < 0 {
			return nil, fmt.Errorf("invalid token id %d", id)
		}
		t.size = max(t.size, int(id)+1)
	}
	return t, nil
}

func buildAll[T any](components []*component, build func(*component) (T, error)) ([]T, error) {
	built := make([]T, len(components))
	for i, c := range components {
		var err error
		if built[i], err = build(c); err != nil {
			return nil, err
		}
	}
	return built, nil
}

func valueOr[T any](p *T, fallback T) T {
	if p == nil {
		return fallback
	}
	return *p
}

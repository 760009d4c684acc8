package settings

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxFieldWeight bounds a weight, because a field is analyzed that many times.
const maxFieldWeight = 10

// FieldsConfig says which fields of records are searched, and which fields are hidden. Only a knowledge base has
// it. It is not part of [Effective], which every search returns: end users must not read the hidden names.
type FieldsConfig struct {
	Searched *string `json:"searched,omitempty"`
	Hidden   *string `json:"hidden,omitempty"`
	// NextHidden hides nothing yet. Records are indexed without it, so that hiding it later withholds none.
	NextHidden *string `json:"next_hidden,omitempty"`
}

// HiddenList returns the fields that are hidden now.
func (c FieldsConfig) HiddenList() string { return listOf(c.Hidden) }

// NextHiddenList returns the fields that are about to be hidden.
func (c FieldsConfig) NextHiddenList() string { return listOf(c.NextHidden) }

func listOf(setting *string) string {
	if setting == nil {
		return ""
	}
	return *setting
}

// Rules returns how records are indexed, as a comparable value.
func (c FieldsConfig) Rules() FieldRules {
	return FieldRules{Searched: listOf(c.Searched), Hidden: MergeHiddenLists(c.HiddenList(), c.NextHiddenList())}
}

// MergeHiddenLists returns a list that hides the fields of both. If one has all of them, it is returned as it is,
// because records are indexed again whenever the text of the list changes.
func MergeHiddenLists(older, newer string) string {
	switch {
	case !ParseHiddenFields(newer).Exceeds(older):
		return older
	case !ParseHiddenFields(older).Exceeds(newer):
		return newer
	}
	return strings.TrimSpace(older) + "\n" + newer
}

// FieldRules is a valid [FieldsConfig]. The zero value searches all fields and hides none.
type FieldRules struct {
	Searched string `json:"searched,omitempty"`
	Hidden   string `json:"hidden,omitempty"`
}

// fieldPattern is a field's name in lower case, which may end with a wildcard.
type fieldPattern string

// covers reports whether a path in lower case is the pattern's field, or is nested in it.
func (p fieldPattern) covers(path string) bool {
	name, hasWildcard := strings.CutSuffix(string(p), "*")
	rest, ok := strings.CutPrefix(path, name)
	return ok && (hasWildcard || rest == "" || rest[0] == '.')
}

// patternsOf returns the patterns for a name. Filters write metadata.cost for the field cost, so that spelling
// stands for both.
func patternsOf(name string) []fieldPattern {
	name = strings.ToLower(name)
	if key, ok := strings.CutPrefix(name, "metadata."); ok {
		return []fieldPattern{fieldPattern(name), fieldPattern(key)}
	}
	return []fieldPattern{fieldPattern(name)}
}

// splitFieldNames reads a list of names as CSV.
func splitFieldNames(list string) (names []string, err error) {
	if list == "" {
		return nil, nil // the usual case needs no reader
	}

	r := csv.NewReader(strings.NewReader(list))
	r.FieldsPerRecord = -1
	r.TrimLeadingSpace = true
	lines, err := r.ReadAll()
	if err != nil {
		return nil, errors.New("a quotation mark is misplaced; quote a whole name, and double the marks in it")
	}

	for _, name := range slices.Concat(lines...) {
		name = strings.TrimSpace(name)
		if strings.Contains(strings.TrimSuffix(strings.Split(name, "^")[0], "*"), "*") {
			return nil, fmt.Errorf("%.64q has * before its end", name)
		}
		if name != "" {
			names = append(names, name)
		}
	}
	return names, nil
}

// HiddenFields is the parsed setting fields.hidden. The zero value hides nothing.
type HiddenFields struct {
	text     string
	patterns []fieldPattern
}

// ParseHiddenFields parses a valid value of the setting.
func ParseHiddenFields(list string) HiddenFields {
	names, _ := splitFieldNames(list)
	if len(names) == 0 {
		return HiddenFields{}
	}

	h := HiddenFields{text: list}
	for _, name := range names {
		h.patterns = append(h.patterns, patternsOf(name)...)
	}
	return h
}

// IsZero reports whether nothing is hidden.
func (h HiddenFields) IsZero() bool { return len(h.patterns) == 0 }

// String returns the setting.
func (h HiddenFields) String() string { return h.text }

// Hides reports whether a metadata key, or the path of a value in a record, is hidden. That includes the key
// "variants" if "variants.cost" is hidden, because metadata can hold a nested object as JSON text.
func (h HiddenFields) Hides(path string) bool {
	if h.IsZero() {
		return false
	}

	path = strings.ToLower(strings.TrimSpace(path))
	return slices.ContainsFunc(h.patterns, func(p fieldPattern) bool {
		rest, isPrefix := strings.CutPrefix(string(p), path)
		isInside := isPrefix && strings.HasPrefix(rest, ".") && path != "metadata"
		return isInside || p.covers(path)
	})
}

// Exceeds reports whether h may hide a field that an earlier value of the setting did not.
func (h HiddenFields) Exceeds(earlier string) bool {
	if h.IsZero() || h.text == earlier {
		return false
	}

	before := ParseHiddenFields(earlier).patterns
	return slices.ContainsFunc(h.patterns, func(p fieldPattern) bool { return !slices.Contains(before, p) })
}

// Reveals returns the names in an earlier value of the setting that h no longer hides in full.
func (h HiddenFields) Reveals(earlier string) []string {
	names, _ := splitFieldNames(earlier)
	return slices.DeleteFunc(names, func(name string) bool {
		path := strings.TrimPrefix(strings.ToLower(name), "metadata.")
		return slices.ContainsFunc(h.patterns, func(p fieldPattern) bool { return p.covers(path) })
	})
}

// CheckSeparators refuses a list that seems to have another separator than the comma, and so would hide nothing.
func (h HiddenFields) CheckSeparators() error {
	names, _ := splitFieldNames(h.text)
	for _, name := range names {
		if strings.ContainsAny(name, ";|\t") && !strings.Contains(h.text, name+`"`) {
			return fmt.Errorf(
				"%.64q looks like several names; separate them with commas, or put one in double quotes",
				name,
			)
		}
	}
	return nil
}

func checkHiddenFields(list string) error {
	_, err := splitFieldNames(list)
	return err
}

func checkNextHiddenFields(list string) error {
	return cmp.Or(checkHiddenFields(list), ParseHiddenFields(list).CheckSeparators())
}

// SearchedFields is the parsed setting fields.searched. It is empty if the setting is.
type SearchedFields []weightedField

type weightedField struct {
	pattern fieldPattern
	weight  int
}

// ParseSearchedFields parses a value of the setting.
func ParseSearchedFields(list string) (fields SearchedFields, err error) {
	names, err := splitFieldNames(list)
	if err != nil {
		return nil, err
	}

	for _, entry := range names {
		name, suffix, hasWeight := strings.Cut(entry, "^")
		weight := 1
		if hasWeight {
			weight, err = strconv.Atoi(strings.TrimSpace(suffix))
		}
		if err != nil || weight < 1 || weight > maxFieldWeight || name == "" {
			return nil, fmt.Errorf("%.64q must be a name with a whole weight from 1 to %d, such as title^3",
				entry, maxFieldWeight)
		}

		for _, p := range patternsOf(strings.TrimSpace(name)) {
			fields = append(fields, weightedField{p, weight})
		}
	}
	return fields, nil
}

// Weight returns the weight of the field at a path, or 0 if it is not searched.
func (s SearchedFields) Weight(path string) int {
	if len(s) == 0 {
		return 1
	}

	path = strings.ToLower(path)
	for _, f := range s {
		if f.pattern.covers(path) {
			return f.weight
		}
	}
	return 0
}

func checkSearchedFields(list string) error {
	_, err := ParseSearchedFields(list)
	return err
}

package kb

import (
	"maps"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/settings"
)

// MaxFormerVersions limits the previous versions per document, because all are held in memory.
const MaxFormerVersions = 1000

// Past holds a document's previous versions. It is part of the document, so erasing the document
// erases them too. It is immutable.
type Past struct {
	Versions []FormerVersion `json:"versions,omitempty"` // the oldest first; each lasted until the next began
	// Seen is the input of the searchable version, if that is not the newest.
	Seen *Input `json:"seen,omitempty"`
}

// FormerVersion is the searchable state of a document during a past period.
type FormerVersion struct {
	Shown    int64             `json:"shown"` // from this revision on
	Ended    time.Time         `json:"ended"`
	Name     string            `json:"name,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
	Types    ValueTypes        `json:"types,omitempty"`
	Date     time.Time         `json:"date,omitzero"`
	// Served is [Guards.Served] of that period.
	Served *Description `json:"served,omitempty"`
	// Live is nil if only the name or metadata changed. The content is then that of the next
	// version, even after a reindex.
	Live  *Live  `json:"live,omitempty"`
	Input *Input `json:"input,omitempty"` // input of Live; nil if it was replaced before versions were retained
}

// Input is the source and settings that a version is built from.
type Input struct {
	Source    Source                   `json:"source"`
	MediaType string                   `json:"media_type,omitempty"`
	Chunking  *settings.ChunkingConfig `json:"chunking,omitempty"`
}

func (d *Document) input() *Input {
	return &Input{Source: d.Source, MediaType: d.MediaType, Chunking: d.Chunking}
}

// liveInput returns the input of the searchable version, or nil if it is unknown.
func (d *Document) liveInput() *Input {
	if d.Live != nil && d.Live.Version == d.Version {
		return d.input()
	}
	return d.past().Seen
}

func (d *Document) past() Past {
	if d == nil || d.Past == nil {
		return Past{}
	}
	return *d.Past
}

func (d *Document) setPast(versions []FormerVersion, seen *Input) {
	if d.Past = nil; len(versions) > 0 || seen != nil {
		d.Past = &Past{Versions: versions, Seen: seen}
	}
}

// WithoutHistory returns the document without its previous versions. It accepts nil.
func (d *Document) WithoutHistory() *Document {
	if d == nil || d.Past == nil {
		return d
	}
	c := d.clone()
	c.Past = nil
	return c
}

// AsOf returns the document as searches saw it at a retained revision, which may be d itself. It
// returns nil if the document was not searchable then or is being erased. The result expires with
// d.
func (d *Document) AsOf(revision int64) *Document {
	was, _ := d.asOf(revision)
	return was
}

func (d *Document) asOf(revision int64) (*Document, *Input) {
	if d == nil || d.Live == nil || d.State == StateDeleting {
		return nil, nil
	}
	live, input := d.Live, d.liveInput()
	if d.Shown <= revision {
		return d, input
	}
	for _, v := range slices.Backward(d.past().Versions) {
		if v.Live != nil {
			live, input = v.Live, v.Input
		}
		if v.Shown > revision {
			continue
		}
		was := d.clone()
		was.Name, was.Metadata, was.Types, was.Date, was.Shown = v.Name, v.Metadata, v.Types, v.Date, v.Shown
		was.Live, was.Next, was.Former, was.Past = live, nil, nil, nil
		if input != nil {
			was.Source = input.Source
		}
		return was, input
	}
	return nil, nil
}

// FormerContent returns a retained previous version. Its Live is nil if there is none.
func (d *Document) FormerContent(version int64) FormerVersion {
	for _, v := range d.past().Versions {
		if v.Live != nil && v.Live.Version == version {
			return v
		}
	}
	return FormerVersion{}
}

func (d *Document) sameNameAndMetadata(o *Document) bool {
	return d.Name == o.Name && d.Date.Equal(o.Date) && maps.Equal(d.Metadata, o.Metadata) &&
		maps.Equal(d.Types, o.Types)
}

// pastSources returns the distinct knowledge base blobs that previous versions refer to.
func (d *Document) pastSources() (sources []Source) {
	if d == nil || d.Past == nil {
		return nil
	}
	listed := map[string]bool{"": true}
	add := func(in *Input) {
		if in != nil && in.Source.File == "" && !listed[in.Source.Blob] {
			listed[in.Source.Blob], sources = true, append(sources, in.Source)
		}
	}
	for _, v := range d.Past.Versions {
		add(v.Input)
	}
	add(d.Past.Seen)
	return sources
}

// FormerSources returns the retained sources other than the newest version's.
func (d *Document) FormerSources() []Source {
	return slices.DeleteFunc(d.pastSources(), func(s Source) bool { return s.Blob == d.Source.Blob })
}

func (d *Document) formerBytes() (n int64) {
	for _, s := range d.FormerSources() {
		n += s.Size
	}
	return n
}

// Stored is how many bytes of the tenant's storage the document takes.
func (d *Document) Stored() int64 { return d.Source.Stored() + d.formerBytes() }

// bulkRefs lists the bulk data that a document and its previous versions refer to, possibly with duplicates.
func (d *Document) bulkRefs() Garbage {
	if d == nil {
		return Garbage{}
	}

	attempts, blobs := d.refs()
	all := Garbage{Attempts: attempts.without(&refs{}), Blobs: blobs.without(&refs{})}
	for _, derived := range d.Derived {
		all.Blobs = append(all.Blobs, derived.Blob)
	}
	for _, v := range d.past().Versions {
		if v.Live != nil {
			all.Attempts = append(all.Attempts, v.Live.Attempt)
		}
	}
	for _, s := range d.pastSources() {
		all.Blobs = append(all.Blobs, s.Blob)
	}
	return all
}

// except returns the distinct ids that are not in needed.
func except(ids, needed []string) (rest []string) {
	skip := make(map[string]bool, len(needed))
	for _, id := range needed {
		skip[id] = true
	}
	for _, id := range ids {
		if !skip[id] {
			skip[id], rest = true, append(rest, id)
		}
	}
	return rest
}

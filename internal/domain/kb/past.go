package kb

import (
	"maps"
	"slices"
	"time"
)

// MaxFormerVersions is how many one document keeps. All are in memory with the state.
const MaxFormerVersions = 1000

// Past is what a document keeps of what searches saw of it before. It is part of the
// document, so that whatever erases the one erases the other. It is immutable.
type Past struct {
	Versions []FormerVersion `json:"versions,omitempty"` // the oldest first; each lasted until the next began
	// Seen is the input of the version that searches see, while that is not the newest.
	Seen *Input `json:"seen,omitempty"`
}

// FormerVersion is what searches saw of a document for a time.
type FormerVersion struct {
	Shown    int64             `json:"shown"` // from this revision on
	Ended    time.Time         `json:"ended"`
	Name     string            `json:"name,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
	Types    ValueTypes        `json:"types,omitempty"`
	// Live is nil if only name or metadata changed. The content is that of the next one then,
	// also after another generation has made it anew.
	Live  *Live  `json:"live,omitempty"`
	Input *Input `json:"input,omitempty"` // of Live; nil: it was replaced before versions were kept
}

// Input is what a version is made of.
type Input struct {
	Source    Source          `json:"source"`
	MediaType string          `json:"media_type,omitempty"`
	Chunking  *ChunkingConfig `json:"chunking,omitempty"`
}

func (d *Document) input() *Input {
	return &Input{Source: d.Source, MediaType: d.MediaType, Chunking: d.Chunking}
}

// seenInput is that of the version which searches see; nil when it is not known.
func (d *Document) seenInput() *Input {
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

// Present is the document without its past; nil for nil.
func (d *Document) Present() *Document {
	if d == nil || d.Past == nil {
		return d
	}
	c := d.clone()
	c.Past = nil
	return c
}

// AsOf is the document as searches saw it at a revision that is kept: d itself if that is what
// they see, and nil if they saw nothing of it or it is being erased. Its time ends when d's does.
func (d *Document) AsOf(revision int64) *Document {
	was, _ := d.asOf(revision)
	return was
}

func (d *Document) asOf(revision int64) (*Document, *Input) {
	if d == nil || d.Live == nil || d.State == StateDeleting {
		return nil, nil
	}
	live, input := d.Live, d.seenInput()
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
		was.Name, was.Metadata, was.Types, was.Shown = v.Name, v.Metadata, v.Types, v.Shown
		was.Live, was.Next, was.Former, was.Past = live, nil, nil, nil
		if input != nil {
			was.Source = input.Source
		}
		return was, input
	}
	return nil, nil
}

// FormerContent finds a version that was replaced and is kept; else its Live is nil.
func (d *Document) FormerContent(version int64) FormerVersion {
	for _, v := range d.past().Versions {
		if v.Live != nil && v.Live.Version == version {
			return v
		}
	}
	return FormerVersion{}
}

func (d *Document) calledLike(o *Document) bool {
	return d.Name == o.Name && maps.Equal(d.Metadata, o.Metadata) && maps.Equal(d.Types, o.Types)
}

// pastSources are those that the past needs of the knowledge base's blobs, each once.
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

// FormerSources are those that are kept beside the source of the newest version.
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

// bulk lists all that a document and its past refer to; some of it twice.
func (d *Document) bulk() Garbage {
	all := GarbageBetween(d.Present(), nil)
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

// except gives the ids that are not needed, each once.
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

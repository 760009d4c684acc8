package kb

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/settings"
)

// image is the stored form of a knowledge base's state.
type image struct {
	Format        int             `json:"format"`
	Phase         Phase           `json:"phase"`
	UID           string          `json:"uid,omitempty"`
	DisplayName   string          `json:"display_name,omitempty"`
	Description   string          `json:"description,omitempty"`
	Config        settings.Config `json:"config,omitzero"`
	ConfigVersion int64           `json:"config_version,omitempty"`
	Workspace     string          `json:"workspace,omitempty"`
	Retention     Retention       `json:"retention,omitzero"`
	Listed        bool            `json:"listed,omitempty"`
	Revision      int64           `json:"revision"`
	FirstSeq      int64           `json:"first_seq,omitempty"`
	Importing     string          `json:"importing,omitempty"`
	Model         string          `json:"model,omitempty"`       // model of the serving generation
	Generations   *generations    `json:"generations,omitempty"` // nil if only the first generation ever existed
	Erasure       *Erasure        `json:"erasure,omitempty"`
	Created       time.Time       `json:"created,omitzero"`
	Updated       time.Time       `json:"updated,omitzero"`
	Changed       time.Time       `json:"changed,omitzero"`
	Origins       bool            `json:"origins,omitempty"` // documents include their origin; false in the first release
	Guards        bool            `json:"guards,omitempty"`  // documents include their [Guards]; false before the fourth release
	Sites         []*Connector    `json:"sites,omitempty"`
	Filling       InitialLoad     `json:"filling,omitzero"`

	Labels   map[string]string `json:"labels,omitempty"`
	Replicas int               `json:"replicas,omitempty"`
	Idle     time.Duration     `json:"idle,omitempty"`
	IdleFrom time.Time         `json:"idle_from,omitzero"`
	Keeping  versionRetention  `json:"keeping,omitzero"`

	Feedback  []FeedbackMark `json:"feedback,omitempty"`
	Tests     *testSet       `json:"tests,omitempty"`
	Remarks   int64          `json:"remarks,omitempty"`
	Access    *accessImage   `json:"access,omitempty"`
	Documents []*Document    `json:"documents,omitempty"`

	Tables   []TableDeclaration `json:"tables,omitempty"`
	Readings []TableRead        `json:"readings,omitempty"`

	// See pagedMark.
	Pages []string `json:"pages,omitempty"`
	Swept bool     `json:"swept,omitempty"`
}

const imageFormat = 1

// Freeze captures the state so that another goroutine may encode it while this
// one goes on.
func (k *KB) Freeze() func() ([]byte, error) { return k.freeze(image.encode) }

func (im image) encode() ([]byte, error) { return json.Marshal(im) }

// image returns the state without its documents.
func (k *KB) image() image {
	im := image{
		Format:        imageFormat,
		Phase:         k.phase,
		UID:           k.uid,
		DisplayName:   k.name,
		Description:   k.descr,
		Config:        k.config,
		ConfigVersion: k.configVersion,
		Workspace:     k.workspace,
		Retention:     k.Documents.retention,
		Listed:        k.listed,
		Revision:      k.revision,
		FirstSeq:      k.firstSeq,
		Importing:     k.importing,
		Model:         k.Model(),
		Erasure:       k.erasure,
		Created:       k.created,
		Updated:       k.updated,
		Origins:       true,
		Guards:        true,
		Sites:         k.Connectors.list,
		Filling:       k.initialLoad,
		Feedback:      k.Evaluation.feedback,
		Labels:        k.labels,
		Replicas:      k.replicas,
		Idle:          k.idle,
		IdleFrom:      k.idleFrom,
		Tests:         k.Evaluation.tests,
		Remarks:       k.Evaluation.remarks,
		Tables:        k.Tables.declarations,
		Readings:      k.Tables.readings,
		Changed:       k.changed,
		Keeping:       k.Versions.retention,
	}
	im.Access = k.Access.state.image()
	if g := k.Generations.state; !g.isInitial() {
		im.Generations = &g
	}
	return im
}

func (k *KB) freeze(encode func(image) ([]byte, error)) func() ([]byte, error) {
	im, docs := k.image(), k.Documents.View()
	return func() ([]byte, error) {
		im := im
		im.Documents = slices.AppendSeq(make([]*Document, 0, docs.Len()), docs.All)
		data, err := encode(im)
		if err != nil {
			return nil, fmt.Errorf("kb: encode snapshot: %w", err)
		}
		return data, nil
	}
}

// Restore reads a snapshot made by Freeze or FreezePacked.
func Restore(id string, data []byte) (*KB, error) {
	return RestorePaged(id, data, func(string) ([]byte, error) { return nil, errors.ErrUnsupported })
}

// RestorePaged reads a snapshot of any form.
func RestorePaged(id string, data []byte, readPart func(name string) ([]byte, error)) (*KB, error) {
	data, paged := bytes.CutPrefix(data, []byte(pagedMark))
	var im image
	if err := im.decode(data); err != nil {
		return nil, fmt.Errorf("kb: decode snapshot: %w", err)
	}
	if im.Format != imageFormat {
		return nil, fmt.Errorf("kb: snapshot format %d is unknown to this release", im.Format)
	}
	k := New(id)
	k.phase, k.revision, k.firstSeq, k.uid, k.importing, k.erasure = im.Phase, im.Revision, im.FirstSeq, im.UID, im.Importing, im.Erasure
	k.name, k.descr, k.labels, k.workspace, k.listed = im.DisplayName, im.Description, im.Labels, im.Workspace, im.Listed
	k.config, k.configVersion, k.idle, k.idleFrom = im.Config, im.ConfigVersion, im.Idle, im.IdleFrom
	k.replicas = im.Replicas
	k.created, k.updated, k.changed, k.initialLoad = im.Created, im.Updated, im.Changed, im.Filling
	k.Documents.retention, k.Connectors.list, k.Versions.retention = im.Retention, im.Sites, im.Keeping
	k.Evaluation.feedback, k.Evaluation.tests, k.Evaluation.remarks = im.Feedback, im.Tests, im.Remarks
	k.Tables.declarations, k.Tables.readings = im.Tables, im.Readings
	if k.Versions.retention.Oldest == 0 &&
		im.Phase == PhaseActive { // earlier releases did not record when a version became searchable
		k.Versions.retention.Oldest = im.Revision
	}
	if im.Generations != nil {
		k.Generations.state = *im.Generations
	} else if im.Phase == PhaseActive || im.Phase == PhaseDeleting {
		k.Generations.state = firstGeneration(im.Model, "")
	}
	if err := k.Access.restore(im.Access, im.Documents); err != nil {
		return nil, err
	}
	if k.paged = paged; im.Swept {
		k.sweptAt = im.Revision
	}

	var err error
	if paged {
		err = k.restorePages(im.Pages, readPart)
	} else {
		err = k.restoreDocuments(&im)
	}
	if err == nil {
		k.redactDeleted()
	}
	if err == nil && k.Access.hasFolderRules() {
		k.Folders.bindAll(RootFolder)
	}
	if err == nil {
		k.Verified.restore()
	}
	return k, err
}

// redactDeleted removes what the snapshots of earlier releases say about deleted documents.
func (k *KB) redactDeleted() {
	k.Generations.state.redactKept(func(id string) bool { return k.Documents.View().IsDeleted(id, k.revision) })
	if k.Documents.Count(StateDeleting) == 0 {
		return
	}

	for old := range k.Documents.Where(func(d *Document) bool { return d.State == StateDeleting }) {
		d := old.clone()
		d.redact()
		if !reflect.DeepEqual(d, old) {
			k.put(old, d)
		}
	}
}

func (k *KB) restoreDocuments(im *image) error {
	last := int64(0)
	for _, d := range im.Documents {
		if d == nil || k.Document(d.ID) != nil || d.State == StateNone || d.State > StateDeleting ||
			d.CreatedSeq <= last {
			return fmt.Errorf("kb: snapshot of %q: its documents are not in order", k.id)
		}
		last = d.CreatedSeq
		if !im.Origins && d.Origin == "" && d.State != StateDeleting && k.Documents.fromOrigin(d.Source.URL) == nil {
			d.Origin = d.Source.URL
		}
		if im.Changed.IsZero() && d.Updated.After(k.changed) { // earlier releases did not note it
			k.changed = d.Updated
		}
		k.put(nil, d)
	}
	k.assumeInitialLoadDone()
	k.outdated = !im.Guards && k.phase == PhaseActive &&
		(k.Access.Policy().Revision > 0 || slices.ContainsFunc(im.Documents, mayLackGuards))
	return nil
}

// Outdated reports whether the state comes from an earlier release's snapshot, and may lack what this release derives
// from the journal: [Guards], and the erasure of archives with deleted members. Fold the whole journal instead.
func (k *KB) Outdated() bool { return k.outdated }

var archiveType = regexp.MustCompile(`^application/(x-)?(g?zip|tar|bzip2|zstd)$`)

func mayLackGuards(d *Document) bool {
	isArchive := func(l *Live) bool { return l != nil && l.Chunks == 0 && archiveType.MatchString(l.MediaType) }
	return d.servesOlderText() || d.Archive() != "" || isArchive(d.Live) ||
		slices.ContainsFunc(d.past().Versions, func(v FormerVersion) bool { return isArchive(v.Live) })
}

package kb

import (
	"encoding/json"
	"fmt"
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
	Sites         []*Site         `json:"sites,omitempty"`
	Filling       InitialLoad     `json:"filling,omitzero"`

	Labels   map[string]string `json:"labels,omitempty"`
	Idle     time.Duration     `json:"idle,omitempty"`
	IdleFrom time.Time         `json:"idle_from,omitzero"`
	Keeping  versionRetention  `json:"keeping,omitzero"`

	Feedback  []FeedbackMark `json:"feedback,omitempty"`
	Tests     *testSet       `json:"tests,omitempty"`
	Remarks   int64          `json:"remarks,omitempty"`
	Access    *accessImage   `json:"access,omitempty"`
	Documents []*Document    `json:"documents,omitempty"`
}

const imageFormat = 1

// Freeze captures the state so that another goroutine may encode it while this
// one goes on: it copies pointers to documents, which are immutable.
func (k *KB) Freeze() func() ([]byte, error) { return k.freeze(image.encode) }

func (im image) encode() ([]byte, error) { return json.Marshal(im) }

func (k *KB) freeze(encode func(image) ([]byte, error)) func() ([]byte, error) {
	im := image{Format: imageFormat, Phase: k.phase, UID: k.uid, DisplayName: k.name, Description: k.descr,
		Config: k.config, ConfigVersion: k.configVersion, Workspace: k.workspace, Retention: k.retention, Listed: k.listed, Revision: k.revision, FirstSeq: k.firstSeq, Importing: k.importing, Model: k.Model(), Erasure: k.erasure,
		Created: k.created, Updated: k.updated, Origins: true, Sites: k.sites, Filling: k.initialLoad, Feedback: k.feedback, Documents: slices.Collect(k.All),
		Labels: k.labels, Idle: k.idle, IdleFrom: k.idleFrom, Tests: k.tests, Remarks: k.remarks, Changed: k.changed, Keeping: k.versions}
	im.Access = k.access.image()
	if g := k.generations; !g.isInitial() {
		im.Generations = &g
	}
	return func() ([]byte, error) {
		data, err := encode(im)
		if err != nil {
			return nil, fmt.Errorf("kb: encode snapshot: %w", err)
		}
		return data, nil
	}
}

// Restore reads a snapshot made by Freeze or FreezePacked.
func Restore(id string, data []byte) (*KB, error) {
	var im image
	if err := im.decode(data); err != nil {
		return nil, fmt.Errorf("kb: decode snapshot: %w", err)
	}
	if im.Format != imageFormat {
		return nil, fmt.Errorf("kb: snapshot format %d is unknown to this release", im.Format)
	}
	k := &KB{id: id, phase: im.Phase, uid: im.UID, name: im.DisplayName, descr: im.Description, config: im.Config,
		configVersion: im.ConfigVersion, workspace: im.Workspace, retention: im.Retention, listed: im.Listed, revision: im.Revision, firstSeq: im.FirstSeq, importing: im.Importing, erasure: im.Erasure, created: im.Created, updated: im.Updated, sites: im.Sites, initialLoad: im.Filling, feedback: im.Feedback,
		labels: im.Labels, idle: im.Idle, idleFrom: im.IdleFrom, tests: im.Tests, remarks: im.Remarks, changed: im.Changed, versions: im.Keeping}
	if k.versions.Oldest == 0 && im.Phase == PhaseActive { // earlier releases did not record when a version became searchable
		k.versions.Oldest = im.Revision
	}
	if im.Generations != nil {
		k.generations = *im.Generations
	} else if im.Phase == PhaseActive || im.Phase == PhaseDeleting {
		k.generations = firstGeneration(im.Model, "")
	}
	if len(im.Documents) > 0 {
		k.docs = make([]*Document, 0, len(im.Documents))
	}
	if len(im.Documents) > maxLinearScan {
		k.lookup = newLookup(len(im.Documents))
	}
	if err := k.restoreAccess(im.Access, im.Documents); err != nil {
		return nil, err
	}
	last := int64(0)
	for _, d := range im.Documents {
		if d == nil || k.Document(d.ID) != nil || d.State == StateNone || d.State > StateDeleting || d.CreatedSeq <= last {
			return nil, fmt.Errorf("kb: snapshot of %q: its documents are not in order", id)
		}
		last = d.CreatedSeq
		if !im.Origins && d.Origin == "" && d.State != StateDeleting && k.fromOrigin(d.Source.URL) == nil {
			d.Origin = d.Source.URL
		}
		if im.Changed.IsZero() && d.Updated.After(k.changed) { // earlier releases did not note it
			k.changed = d.Updated
		}
		k.insert(d)
	}
	k.assumeInitialLoadDone()
	return k, nil
}

package kb

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Site is a connector: a website or another source that is synced into a knowledge base. The stored names
// date from when websites were the only type. Values are immutable once in a [KB]; Apply replaces them.
type Site struct {
	ID      string        `json:"id"`
	Address string        `json:"address"`
	Pages   int           `json:"pages,omitempty"` // maximum number of pages; 0 means the built-in limit
	Every   time.Duration `json:"every,omitempty"` // interval between the starts of two runs; 0 means on demand
	Paused  bool          `json:"paused,omitempty"`
	Created time.Time     `json:"created"`
	Updated time.Time     `json:"updated"`
	Runs    []*SiteRun    `json:"runs,omitempty"`   // oldest first; the last may be in progress
	Checked time.Time     `json:"checked,omitzero"` // start of the last run without failed pages
	Fetched time.Time     `json:"fetched,omitzero"` // start of the last such run that fetched every page

	Connection *Connection `json:"connection,omitempty"`
	Checkpoint Checkpoint  `json:"checkpoint,omitzero"`
}

// Bounds of sites.
const (
	MaxSites        = 100 // per knowledge base
	MaxSiteRuns     = 20  // retained per site
	MaxSitePages    = 100_000
	MinSiteInterval = time.Minute
	MaxSiteInterval = 366 * 24 * time.Hour
	// fullSyncInterval is how long a site's claims that pages are unchanged are trusted.
	fullSyncInterval = 7 * 24 * time.Hour
)

// All are the sites of the knowledge base in order of their ids.
func (cs *Connectors) All() []*Site { return cs.list }

// Get returns a site, nil when it is not there.
func (cs *Connectors) Get(id string) *Site {
	for _, s := range cs.list {
		if s.ID == id {
			return s
		}
	}
	return nil
}

// FindWebsite looks up a connector that is a website.
func (cs *Connectors) FindWebsite(id string) (*Site, error) {
	if err := cs.owner.Exists(); err != nil {
		return nil, err
	}
	if s := cs.Get(id); s != nil && s.IsWebsite() {
		return s, nil
	}
	return nil, Errorf(CodeNotFound, ReasonSiteNotFound, "site %q does not exist in knowledge base %q", id, cs.owner.id).With("site", id)
}

// WebsiteAt returns the site with an address, or the one that would be created. A non-zero pages
// overrides its page limit.
func (cs *Connectors) WebsiteAt(address string, pages int) (Site, error) {
	s := Site{Address: address, Pages: pages}
	if err := s.check(); err != nil {
		return s, err
	}
	s.Address = canonicalAddress(address)
	for _, found := range cs.list {
		if found.Address == s.Address {
			s = *found
			s.Pages = cmp.Or(pages, s.Pages)
		}
	}
	return s, nil
}

// CreateWebsite decides to add a site. Only Address is required.
func (cs *Connectors) CreateWebsite(s Site) ([]Event, error) {
	if err := cs.owner.Exists(); err != nil {
		return nil, err
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	s.Address = canonicalAddress(s.Address)
	for _, other := range cs.list {
		if other.Address == s.Address || other.ID == s.ID {
			return nil, Errorf(CodeAlreadyExists, ReasonSiteExists, "site %q already exists for %s", other.ID, other.Address).With("site", other.ID)
		}
	}
	if len(cs.list) >= MaxSites {
		return nil, Errorf(CodeResourceExhausted, ReasonTooMany, "a knowledge base can have at most %d sites", MaxSites)
	}
	if s.ID == "" {
		if s.ID = siteID(s.Address); cs.Get(s.ID) != nil {
			s.ID = deriveID(s.ID, s.Address)
		}
	}
	return []Event{s.set()}, nil
}

func (s Site) set() *SiteSet {
	return &SiteSet{ID: s.ID, Address: s.Address, Pages: s.Pages, Every: s.Every, Paused: s.Paused, Connection: s.Connection}
}

func (s *Site) check() error {
	u, err := url.Parse(s.Address)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.Fragment != "":
		return Errorf(CodeInvalidArgument, ReasonURLNotValid, "the site URL must use http or https, include a host, and contain no credentials or fragment")
	case s.ID != "" && !ValidSlug(s.ID):
		return InvalidField("site_id", "must be 1 to 63 lower-case letters, digits and hyphens")
	case s.Pages < 0 || s.Pages > MaxSitePages:
		return InvalidField("site.max_pages", "must be between 0 and 100000")
	case s.Every != 0 && (s.Every < MinSiteInterval || s.Every > MaxSiteInterval):
		return InvalidField("site.interval", "must be between 1 minute and 1 year")
	}
	return nil
}

// canonicalAddress normalizes a validated address for comparison.
func canonicalAddress(address string) string {
	u, err := url.Parse(address)
	if err != nil || address == "" {
		return address
	}
	u.Host = strings.ToLower(u.Host)
	if u.Path == "" {
		u.Path = "/"
	}
	return u.String()
}

var notInID = regexp.MustCompile(`[^a-z0-9]+`)

// siteID derives an id such as docs-example-com-guide from an address. It is deterministic, so a
// recreated site recognizes its documents.
func siteID(address string) string {
	_, rest, _ := strings.Cut(strings.ToLower(address), "://")
	id := strings.Trim(notInID.ReplaceAllString(rest, "-"), "-")
	if id == "" || id[0] < 'a' {
		id = strings.Trim("site-"+id, "-")
	}
	if len(id) > 63 {
		sum := sha256.Sum256([]byte(address))
		id = strings.Trim(id[:54], "-") + "-" + hex.EncodeToString(sum[:4])
	}
	return id
}

// UpdateWebsite decides a change of a site's settings along mask paths.
func (cs *Connectors) UpdateWebsite(id string, to Site, mask []string) ([]Event, error) {
	old, err := cs.FindWebsite(id)
	if err != nil {
		return nil, err
	}
	if len(mask) == 0 {
		return nil, Errorf(CodeInvalidArgument, ReasonFieldMaskInvalid, "update_mask must name at least one field")
	}
	s := *old
	for _, path := range mask {
		switch path {
		case "max_pages":
			s.Pages = to.Pages
		case "interval":
			s.Every = to.Every
		case "paused":
			s.Paused = to.Paused
		default:
			return nil, Errorf(CodeInvalidArgument, ReasonFieldMaskInvalid, "update_mask: %q cannot be changed", path).With("path", path)
		}
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	if *s.set() == *old.set() {
		return nil, nil
	}
	return []Event{s.set()}, nil
}

// Delete decides to remove a connector and, optionally, its documents.
func (cs *Connectors) Delete(id string, documents bool) ([]Event, error) {
	if _, err := cs.Find(id); err != nil {
		return nil, err
	}
	var events []Event
	if documents {
		for d := range cs.documentsOf(id) {
			events = append(events, &DocumentDeleteRequested{ID: d.ID})
		}
	}
	return append(events, &SiteRemoved{ID: id}), nil
}

// documentsOf visits the documents that a site added.
func (cs *Connectors) documentsOf(site string) func(func(*Document) bool) {
	return func(yield func(*Document) bool) {
		for d := range cs.docs.All {
			if d.Site == site && d.State != StateDeleting && !yield(d) {
				return
			}
		}
	}
}

// SiteCounts counts a site's documents by state.
func (k *KB) SiteCounts(site string) map[DocumentState]int {
	counts := make(map[DocumentState]int)
	for d := range k.Connectors.documentsOf(site) {
		if !k.Access.Hides(d) {
			counts[d.State]++
		}
	}
	return counts
}

// apply folds an event about a site.
func (cs *Connectors) apply(at time.Time, e Event) {
	switch e := e.(type) {
	case *SiteSet:
		s := Site{ID: e.ID, Created: at}
		if old := cs.Get(e.ID); old != nil {
			s = *old
		}
		if !reflect.DeepEqual(s.Connection, e.Connection) { // the cursor may not cover what the new settings select
			s.Checkpoint = Checkpoint{Permissions: s.Checkpoint.Permissions}
		}
		s.Address, s.Pages, s.Every, s.Paused, s.Connection, s.Updated = e.Address, e.Pages, e.Every, e.Paused, e.Connection, at
		cs.put(&s)
	case *SiteRemoved:
		cs.list = slices.DeleteFunc(slices.Clone(cs.list), func(s *Site) bool { return s.ID == e.ID })
	case *SiteRunBegun:
		cs.change(e.Site, func(s *Site) {
			s.Runs = append(slices.Clone(s.Runs[max(0, len(s.Runs)-MaxSiteRuns+1):]), &SiteRun{Number: e.Run, Begun: at, All: e.All, SiteRunRequest: e.SiteRunRequest})
		})
	case *SiteRunEnded:
		cs.changeRun(e.Site, func(r *SiteRun) { r.Ended, r.SiteResult = at, e.SiteResult })
		cs.change(e.Site, func(s *Site) {
			if e.Checkpoint != nil {
				s.Checkpoint = *e.Checkpoint
			}
			if run := s.Last(); e.Error == nil && e.Failed == 0 {
				s.Checked = run.Begun
				if run.All {
					s.Fetched = run.Begun
				}
			}
		})
	}
}

func (cs *Connectors) put(s *Site) {
	at, found := slices.BinarySearchFunc(cs.list, s.ID, func(s *Site, id string) int { return cmp.Compare(s.ID, id) })
	cs.list = slices.Clone(cs.list)
	if found {
		cs.list[at] = s
		return
	}
	cs.list = slices.Insert(cs.list, at, s)
}

// change replaces a site by a changed copy, if it is there.
func (cs *Connectors) change(id string, edit func(*Site)) {
	if old := cs.Get(id); old != nil {
		s := *old
		edit(&s)
		cs.put(&s)
	}
}

// changeRun replaces the newest run of a site by a changed copy.
func (cs *Connectors) changeRun(site string, edit func(*SiteRun)) {
	cs.change(site, func(s *Site) {
		if len(s.Runs) == 0 {
			return
		}
		s.Runs = slices.Clone(s.Runs)
		run := *s.Last()
		edit(&run)
		s.Runs[len(s.Runs)-1] = &run
	})
}

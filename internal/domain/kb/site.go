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

// Sites are the sites of the knowledge base in order of their ids.
func (k *KB) Sites() []*Site { return k.sites }

// Site returns a site, nil when it is not there.
func (k *KB) Site(id string) *Site {
	for _, s := range k.sites {
		if s.ID == id {
			return s
		}
	}
	return nil
}

// FindSite looks up a connector that is a website.
func (k *KB) FindSite(id string) (*Site, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	if s := k.Site(id); s != nil && s.IsWebsite() {
		return s, nil
	}
	return nil, Errorf(CodeNotFound, ReasonSiteNotFound, "site %q does not exist in knowledge base %q", id, k.id).With("site", id)
}

// SiteAt returns the site with an address, or the one that would be created. A non-zero pages
// overrides its page limit.
func (k *KB) SiteAt(address string, pages int) (Site, error) {
	s := Site{Address: address, Pages: pages}
	if err := s.check(); err != nil {
		return s, err
	}
	s.Address = canonicalAddress(address)
	for _, found := range k.sites {
		if found.Address == s.Address {
			s = *found
			s.Pages = cmp.Or(pages, s.Pages)
		}
	}
	return s, nil
}

// CreateSite decides to add a site. Only Address is required.
func (k *KB) CreateSite(s Site) ([]Event, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	s.Address = canonicalAddress(s.Address)
	for _, other := range k.sites {
		if other.Address == s.Address || other.ID == s.ID {
			return nil, Errorf(CodeAlreadyExists, ReasonSiteExists, "site %q already exists for %s", other.ID, other.Address).With("site", other.ID)
		}
	}
	if len(k.sites) >= MaxSites {
		return nil, Errorf(CodeResourceExhausted, ReasonTooMany, "a knowledge base can have at most %d sites", MaxSites)
	}
	if s.ID == "" {
		if s.ID = siteID(s.Address); k.Site(s.ID) != nil {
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

// UpdateSite decides a change of a site's settings along mask paths.
func (k *KB) UpdateSite(id string, to Site, mask []string) ([]Event, error) {
	old, err := k.FindSite(id)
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

// DeleteSite decides to remove a connector and, optionally, its documents.
func (k *KB) DeleteSite(id string, documents bool) ([]Event, error) {
	if _, err := k.FindConnector(id); err != nil {
		return nil, err
	}
	var events []Event
	if documents {
		for d := range k.documentsOf(id) {
			events = append(events, &DocumentDeleteRequested{ID: d.ID})
		}
	}
	return append(events, &SiteRemoved{ID: id}), nil
}

// documentsOf visits the documents that a site added.
func (k *KB) documentsOf(site string) func(func(*Document) bool) {
	return func(yield func(*Document) bool) {
		for d := range k.All {
			if d.Site == site && d.State != StateDeleting && !yield(d) {
				return
			}
		}
	}
}

// SiteCounts counts a site's documents by state.
func (k *KB) SiteCounts(site string) map[DocumentState]int {
	counts := make(map[DocumentState]int)
	for d := range k.documentsOf(site) {
		if !k.Hides(d) {
			counts[d.State]++
		}
	}
	return counts
}

// applySite folds an event about a site.
func (k *KB) applySite(at time.Time, e Event) {
	switch e := e.(type) {
	case *SiteSet:
		s := Site{ID: e.ID, Created: at}
		if old := k.Site(e.ID); old != nil {
			s = *old
		}
		if !reflect.DeepEqual(s.Connection, e.Connection) { // the cursor may not cover what the new settings select
			s.Checkpoint = Checkpoint{Permissions: s.Checkpoint.Permissions}
		}
		s.Address, s.Pages, s.Every, s.Paused, s.Connection, s.Updated = e.Address, e.Pages, e.Every, e.Paused, e.Connection, at
		k.putSite(&s)
	case *SiteRemoved:
		k.sites = slices.DeleteFunc(slices.Clone(k.sites), func(s *Site) bool { return s.ID == e.ID })
	case *SiteRunBegun:
		k.changeSite(e.Site, func(s *Site) {
			s.Runs = append(slices.Clone(s.Runs[max(0, len(s.Runs)-MaxSiteRuns+1):]), &SiteRun{Number: e.Run, Begun: at, All: e.All, SiteRunRequest: e.SiteRunRequest})
		})
	case *SiteRunEnded:
		k.changeRun(e.Site, func(r *SiteRun) { r.Ended, r.SiteResult = at, e.SiteResult })
		k.changeSite(e.Site, func(s *Site) {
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

func (k *KB) putSite(s *Site) {
	at, found := slices.BinarySearchFunc(k.sites, s.ID, func(s *Site, id string) int { return cmp.Compare(s.ID, id) })
	k.sites = slices.Clone(k.sites)
	if found {
		k.sites[at] = s
		return
	}
	k.sites = slices.Insert(k.sites, at, s)
}

// changeSite replaces a site by a changed copy, if it is there.
func (k *KB) changeSite(id string, edit func(*Site)) {
	if old := k.Site(id); old != nil {
		s := *old
		edit(&s)
		k.putSite(&s)
	}
}

// changeRun replaces the newest run of a site by a changed copy.
func (k *KB) changeRun(site string, edit func(*SiteRun)) {
	k.changeSite(site, func(s *Site) {
		if len(s.Runs) == 0 {
			return
		}
		s.Runs = slices.Clone(s.Runs)
		run := *s.Last()
		edit(&run)
		s.Runs[len(s.Runs)-1] = &run
	})
}

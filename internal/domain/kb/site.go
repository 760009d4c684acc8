package kb

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Site is a web site whose pages a knowledge base has. Values are immutable once in a
// [KB]; Apply replaces them.
type Site struct {
	ID      string        `json:"id"`
	Address string        `json:"address"`
	Pages   int           `json:"pages,omitempty"` // taken at most; 0: the built-in limit
	Every   time.Duration `json:"every,omitempty"` // between the beginnings of two runs; 0: when asked to
	Paused  bool          `json:"paused,omitempty"`
	Created time.Time     `json:"created"`
	Updated time.Time     `json:"updated"`
	Runs    []*SiteRun    `json:"runs,omitempty"`   // oldest first; the last may be under way
	Checked time.Time     `json:"checked,omitzero"` // when the last run began in which no page failed
	Fetched time.Time     `json:"fetched,omitzero"` // when the last such run began that asked for each page
}

// Bounds of sites.
const (
	MaxSites        = 100 // of a knowledge base
	MaxSiteRuns     = 20  // that are kept
	MaxSitePages    = 100_000
	MinSiteInterval = time.Minute
	MaxSiteInterval = 366 * 24 * time.Hour
	// allPagesEvery is how long a site is believed which pages are unchanged.
	allPagesEvery = 7 * 24 * time.Hour
)

// Sites are the sites of the knowledge base in order of their ids.
func (k *KB) Sites() []*Site { return k.sites }

// Site gives a site, nil when it is not there.
func (k *KB) Site(id string) *Site {
	for _, s := range k.sites {
		if s.ID == id {
			return s
		}
	}
	return nil
}

// FindSite looks a site up.
func (k *KB) FindSite(id string) (*Site, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	if s := k.Site(id); s != nil {
		return s, nil
	}
	return nil, Errorf(CodeNotFound, ReasonSiteNotFound, "site %q does not exist in knowledge base %q", id, k.id).With("site", id)
}

// SiteAt gives the site at an address, or what it would be if nobody follows it yet; pages
// counts if it is not 0.
func (k *KB) SiteAt(address string, pages int) (Site, error) {
	s := Site{Address: address, Pages: pages}
	if err := s.check(); err != nil {
		return s, err
	}
	s.Address = plainAddress(address)
	for _, there := range k.sites {
		if there.Address == s.Address {
			s = *there
			s.Pages = cmp.Or(pages, s.Pages)
		}
	}
	return s, nil
}

// CreateSite decides to follow a site; nothing but Address must be set.
func (k *KB) CreateSite(s Site) ([]Event, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	s.Address = plainAddress(s.Address)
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
			s.ID = idFrom(s.ID, s.Address)
		}
	}
	return []Event{s.set()}, nil
}

func (s Site) set() *SiteSet {
	return &SiteSet{ID: s.ID, Address: s.Address, Pages: s.Pages, Every: s.Every, Paused: s.Paused}
}

func (s *Site) check() error {
	u, err := url.Parse(s.Address)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.Fragment != "":
		return Errorf(CodeInvalidArgument, ReasonURLNotValid, "the site URL must use http or https, include a host, and contain no credentials or fragment")
	case s.ID != "" && !ValidID(s.ID):
		return invalidField("site_id", "must be 1 to 63 lower-case letters, digits and hyphens")
	case s.Pages < 0 || s.Pages > MaxSitePages:
		return invalidField("site.max_pages", "must be between 0 and 100000")
	case s.Every != 0 && (s.Every < MinSiteInterval || s.Every > MaxSiteInterval):
		return invalidField("site.interval", "must be between 1 minute and 1 year")
	}
	return nil
}

// plainAddress writes an address that was checked in the one way that sites are told apart by.
func plainAddress(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return address
	}
	u.Host = strings.ToLower(u.Host)
	if u.Path == "" {
		u.Path = "/"
	}
	return u.String()
}

var notInID = regexp.MustCompile(`[^a-z0-9]+`)

// siteID makes an id of an address: docs-example-com-guide. The same address has the same
// id each time, so that a site that is made again knows its documents.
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

// UpdateSite decides how a site is followed along mask paths.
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

// DeleteSite decides to follow a site no more, and to delete its documents if asked to.
func (k *KB) DeleteSite(id string, documents bool) ([]Event, error) {
	if _, err := k.FindSite(id); err != nil {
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

// documentsOf visits the documents that a site brought.
func (k *KB) documentsOf(site string) func(func(*Document) bool) {
	return func(yield func(*Document) bool) {
		for d := range k.All {
			if d.Site == site && d.State != StateDeleting && !yield(d) {
				return
			}
		}
	}
}

// SiteCounts counts the documents that a site brought by their states.
func (k *KB) SiteCounts(site string) map[DocumentState]int {
	counts := make(map[DocumentState]int)
	for d := range k.documentsOf(site) {
		counts[d.State]++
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
		s.Address, s.Pages, s.Every, s.Paused, s.Updated = e.Address, e.Pages, e.Every, e.Paused, at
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
	at, there := slices.BinarySearchFunc(k.sites, s.ID, func(s *Site, id string) int { return cmp.Compare(s.ID, id) })
	k.sites = slices.Clone(k.sites)
	if there {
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

package kb

import "time"

// Events of a site.
type (
	// SiteSet makes a site, or changes how it is followed.
	SiteSet struct {
		ID      string        `json:"id"`
		Address string        `json:"address"`
		Pages   int           `json:"pages,omitempty"`
		Every   time.Duration `json:"every,omitempty"`
		Paused  bool          `json:"paused,omitempty"`
	}
	// SiteRemoved ends following a site.
	SiteRemoved struct {
		ID string `json:"id"`
	}
	// SiteRunBegun says that a run is under way, until SiteRunEnded.
	SiteRunBegun struct {
		Site string `json:"site"`
		Run  int64  `json:"run"`
		All  bool   `json:"all,omitempty"`
		SiteRunRequest
	}
	// SiteRunEnded says what a run came to.
	SiteRunEnded struct {
		Site string `json:"site"`
		Run  int64  `json:"run"`
		SiteResult
	}
)

// Type names; see [Event].
func (*SiteSet) Type() string      { return "site.set" }
func (*SiteRemoved) Type() string  { return "site.removed" }
func (*SiteRunBegun) Type() string { return "site.run_begun" }
func (*SiteRunEnded) Type() string { return "site.run_ended" }

// newSiteEvent makes an empty event of a stored type; nil for an unknown one.
func newSiteEvent(typ string) Event {
	switch typ {
	case "site.set":
		return &SiteSet{}
	case "site.removed":
		return &SiteRemoved{}
	case "site.run_begun":
		return &SiteRunBegun{}
	case "site.run_ended":
		return &SiteRunEnded{}
	}
	return nil
}

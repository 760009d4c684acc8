package kb

import "time"

// Events of a site.
type (
	// SiteSet creates a site or changes its settings.
	SiteSet struct {
		ID      string        `json:"id"`
		Address string        `json:"address"`
		Pages   int           `json:"pages,omitempty"`
		Every   time.Duration `json:"every,omitempty"`
		Paused  bool          `json:"paused,omitempty"`

		Connection *Connection `json:"connection,omitempty"`
	}
	// SiteRemoved removes a site.
	SiteRemoved struct {
		ID string `json:"id"`
	}
	// SiteRunBegun records that a run is in progress, until SiteRunEnded.
	SiteRunBegun struct {
		Site string `json:"site"`
		Run  int64  `json:"run"`
		All  bool   `json:"all,omitempty"`
		SiteRunRequest
	}
	// SiteRunEnded records the result of a run.
	SiteRunEnded struct {
		Site string `json:"site"`
		Run  int64  `json:"run"`
		SiteResult
		Checkpoint *Checkpoint `json:"checkpoint,omitempty"`
	}
)

// Type names; see [Event].
func (*SiteSet) Type() string      { return "site.set" }
func (*SiteRemoved) Type() string  { return "site.removed" }
func (*SiteRunBegun) Type() string { return "site.run_begun" }
func (*SiteRunEnded) Type() string { return "site.run_ended" }

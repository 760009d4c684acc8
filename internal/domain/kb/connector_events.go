package kb

import "time"

// Events of a connector.
type (
	// ConnectorSet creates a connector or changes its settings.
	ConnectorSet struct {
		ID      string        `json:"id"`
		Address string        `json:"address"`
		Pages   int           `json:"pages,omitempty"`
		Every   time.Duration `json:"every,omitempty"`
		Paused  bool          `json:"paused,omitempty"`

		Connection *Connection `json:"connection,omitempty"`
	}
	// ConnectorRemoved removes a connector.
	ConnectorRemoved struct {
		ID string `json:"id"`
	}
	// ConnectorRunBegun records that a run is in progress, until ConnectorRunEnded.
	ConnectorRunBegun struct {
		Site string `json:"site"`
		Run  int64  `json:"run"`
		All  bool   `json:"all,omitempty"`
		RunRequest
	}
	// ConnectorRunEnded records the result of a run.
	ConnectorRunEnded struct {
		Site string `json:"site"`
		Run  int64  `json:"run"`
		RunResult
		Checkpoint *Checkpoint `json:"checkpoint,omitempty"`
	}
)

// Type names; see [Event].
func (*ConnectorSet) Type() string      { return "site.set" }
func (*ConnectorRemoved) Type() string  { return "site.removed" }
func (*ConnectorRunBegun) Type() string { return "site.run_begun" }
func (*ConnectorRunEnded) Type() string { return "site.run_ended" }

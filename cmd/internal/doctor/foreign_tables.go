package doctor

import (
	"strings"

	"granary.dev/granary/storage/postgres"
)

// A node of such a release would change the tables again when it starts.
const repairIntro = "When no node runs 0.6.0 or earlier, run as the owner: "

// reportForeignTables reports what earlier releases did to the tables of other applications, with the SQL that undoes it.
func reportForeignTables(r *Report, tables []postgres.ForeignTable) {
	var granted, revocations []string
	for _, t := range tables {
		if !t.HasPolicies {
			granted, revocations = append(granted, t.Name), append(revocations, t.Repair())
			continue
		}

		// The catalog does not say who has enabled or forced row-level security.
		caveat := "If that application had enabled row-level security without a policy, omit the DISABLE clause. "
		if t.HasOwnPolicies {
			caveat = "The table has policies of its own, so row-level security stays on. " +
				"If its owner was exempt from them, also set NO FORCE ROW LEVEL SECURITY. "
		}
		r.Errorf(caveat+repairIntro+t.Repair(),
			"an earlier release forced row-level security on another application's table %s, hiding its rows",
			t.Name)
	}

	if len(granted) > 0 {
		r.Warnf(repairIntro+strings.Join(revocations, " "),
			"Granary's roles have privileges on another application's %s", strings.Join(granted, ", "))
	}
}

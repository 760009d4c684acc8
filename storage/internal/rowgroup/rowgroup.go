// Package rowgroup groups the attempts of a deletion into transactions of bounded size, for both stores.
package rowgroup

// Group is some attempts, and the number of their rows.
type Group struct {
	Attempts []string
	Rows     int
}

// Split divides attempts into consecutive groups of at most maxRows rows. rows has the number for each attempt. An
// attempt that exceeds the limit by itself is a group of its own.
func Split(attempts []string, rows []int, maxRows int) (groups []Group) {
	for i, attempt := range attempts {
		if len(groups) == 0 || groups[len(groups)-1].Rows+rows[i] > maxRows {
			groups = append(groups, Group{})
		}

		last := &groups[len(groups)-1]
		last.Attempts = append(last.Attempts, attempt)
		last.Rows += rows[i]
	}
	return groups
}

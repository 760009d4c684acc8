package figures

import "slices"

// Ledger has the supported figures of an answer's earlier statements, because a later statement may repeat or compare
// them. The zero value is empty, and a nil Ledger keeps nothing.
type Ledger struct{ entries []entry }

// entry is a supported figure of a statement.
type entry struct {
	written amount
	exact   amount // before it was rounded, if it was calculated
	sources []*Source
}

// maxEntries bounds the time of a check. A calculation rarely reaches back further.
const maxEntries = 60

func (l *Ledger) add(supported []figure, sources []*Source) {
	if l == nil {
		return
	}
	l.entries = append(l.entries, entriesOf(supported, sources)...)
	l.entries = l.entries[max(0, len(l.entries)-maxEntries):]
}

func entriesOf(figures []figure, sources []*Source) (out []entry) {
	for _, f := range figures {
		if !f.isOperand() || f.vague {
			continue
		}
		e := entry{written: f.amounts[0], exact: f.amounts[0], sources: sources}
		if f.exact != 0 {
			e.exact.value = f.exact
		}
		out = append(out, e)
	}
	return out
}

// citing returns the entries of the statements that cite one of the sources.
func (l *Ledger) citing(sources []*Source) (out []entry) {
	if l == nil {
		return nil
	}
	for _, e := range l.entries {
		if slices.ContainsFunc(e.sources, func(s *Source) bool { return slices.Contains(sources, s) }) {
			out = append(out, e)
		}
	}
	return out
}

// repeats reports whether f was calculated earlier, from sources that are all cited again.
func (l *Ledger) repeats(f figure, sources []*Source) bool {
	return f.isOperand() && slices.ContainsFunc(l.citing(sources), func(e entry) bool {
		isUncited := func(s *Source) bool { return !slices.Contains(sources, s) }
		return !slices.ContainsFunc(e.sources, isUncited) && e.exact.supports(f.amounts[0], nil)
	})
}

// comparisons groups the latest entries by unit and scale, because statements compare like with like. Each group
// comes twice, since a writer may calculate with the rounded figures or with the exact ones.
func comparisons(entries []entry, allowed operations) (out []group) {
	type kind struct {
		unit  unit
		scale float64
	}
	at := make(map[kind]int)

	for _, e := range slices.Backward(entries) {
		k := kind{e.written.unit, e.written.scale}
		i, ok := at[k]
		if !ok {
			i = len(out)
			at[k] = i
			out = append(out, group{allowed: allowed}, group{allowed: allowed})
		}

		written, exact := &out[i], &out[i+1]
		if len(written.operands) < maxCompared && !slices.Contains(written.operands, e.written) {
			written.operands = append(written.operands, e.written)
			exact.operands = append(exact.operands, e.exact)
		}
	}
	return out
}

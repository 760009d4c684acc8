package search

// code derives what makes a whole set quicker to search. A flat scan needs nothing.
func (v *vectorSet) code(func() bool) {}

// codeBytes is the memory of what code made; 0 when it made nothing.
func (v *vectorSet) codeBytes() int64 { return 0 }

func (e *encoder) codes(*vectorSet) { e.blob(nil) }

func (d *decoder) codes(*vectorSet) { d.blob() }

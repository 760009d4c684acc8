package kb

// census is what one scan of the documents tells about their folders.
type census struct {
	visible  map[string]int  // the files that the current reader sees in each folder, at any depth
	occupied map[string]bool // the folders that directly have any document, also a hidden one
}

func (f *Folders) takeCensus() *census {
	c, direct := &census{visible: make(map[string]int), occupied: make(map[string]bool)}, make(map[string]int)
	last := ""
	for folder, d := range f.docs.table.borrow().scanFolders {
		if d.State == StateDeleting {
			continue
		}
		if folder != last { // the files of a folder are usually added together
			c.occupied[folder], last = true, folder
		}
		if f.isVisibleFile(d) {
			direct[folder]++
		}
	}

	for folder, n := range direct {
		for above := range (FilePath{Folder: folder}).Ancestors() {
			c.visible[above] += n
		}
	}
	return c
}

// coveredBy returns the folders with documents that each rule of a policy covers, by the path of the rule.
func (c *census) coveredBy(p Policy) map[string][]string {
	covered := make(map[string][]string)
	for folder := range c.occupied {
		for _, r := range p.Covering(folder) {
			covered[r.Folder] = append(covered[r.Folder], folder)
		}
	}
	return covered
}

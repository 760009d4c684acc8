package core

import "cmp"

// Limits bound one parse. They are sizes that ordinary documents stay far
// below, chosen so that a parse at every limit fits a worker of 512 MiB.
type Limits struct {
	SourceBytes       int64  // bytes of the source
	WholeBytes        int64  // bytes of a source that are in memory at a time; only PDFs and archives can be larger
	TextBytes         int    // bytes of Parsed.Text
	Blocks            int    // entries of Parsed.Blocks
	Depth             int    // nesting of elements, lists, block quotes, objects
	Pages             int    // pages, slides, sheets, chapters
	ArchiveEntries    int    // files in an archive
	ArchiveEntryBytes int64  // unpacked bytes of one file in an archive
	ArchiveTotalBytes int64  // unpacked bytes of all files in an archive
	ArchiveRatio      int64  // unpacked/packed bytes of one file, once it unpacks to more than 1 MiB
	PDFMemoryPages    uint32 // linear memory of the PDF module, in pages of 64 KiB
}

// DefaultLimits returns the limits used where an Input leaves a field zero. ArchiveRatio is about the
// compression ratio of one repeated word; the maximum of deflate is 1,032.
func DefaultLimits() Limits {
	return Limits{
		SourceBytes:       512 << 20,
		WholeBytes:        64 << 20,
		TextBytes:         16 << 20,
		Blocks:            500_000,
		Depth:             200,
		Pages:             5_000,
		ArchiveEntries:    10_000,
		ArchiveEntryBytes: 64 << 20,
		ArchiveTotalBytes: 256 << 20,
		ArchiveRatio:      200,
		PDFMemoryPages:    4096,
	}
}

// OrDefaults replaces the zero fields by those of [DefaultLimits].
func (l Limits) OrDefaults() Limits {
	d := DefaultLimits()
	return Limits{
		SourceBytes:       cmp.Or(l.SourceBytes, d.SourceBytes),
		WholeBytes:        cmp.Or(l.WholeBytes, d.WholeBytes),
		TextBytes:         cmp.Or(l.TextBytes, d.TextBytes),
		Blocks:            cmp.Or(l.Blocks, d.Blocks),
		Depth:             cmp.Or(l.Depth, d.Depth),
		Pages:             cmp.Or(l.Pages, d.Pages),
		ArchiveEntries:    cmp.Or(l.ArchiveEntries, d.ArchiveEntries),
		ArchiveEntryBytes: cmp.Or(l.ArchiveEntryBytes, d.ArchiveEntryBytes),
		ArchiveTotalBytes: cmp.Or(l.ArchiveTotalBytes, d.ArchiveTotalBytes),
		ArchiveRatio:      cmp.Or(l.ArchiveRatio, d.ArchiveRatio),
		PDFMemoryPages:    cmp.Or(l.PDFMemoryPages, d.PDFMemoryPages),
	}
}

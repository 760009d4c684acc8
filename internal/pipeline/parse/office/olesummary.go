package office

import (
	"cmp"
	"time"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// summary returns the metadata of a binary Office file, from its SummaryInformation stream. Metadata is
// optional, so errors are ignored.
func summary(c *core.Compound) map[string]string {
	const (
		typeBytes, typeWide, typeTime = 0x1E, 0x1F, 0x40
		secondsTo1970                 = 11_644_473_600 // from 1601
	)
	meta := map[string]string{}
	data, err := c.Read("summaryinformation")
	if err != nil {
		return meta
	}
	set := core.Octets(data).From(core.Octets(data).I32(44))
	values := map[int]core.Octets{}
	for i := range min(set.I32(4), 256) {
		values[set.I32(8+8*i)] = set.From(set.I32(12 + 8*i))
	}
	page := cmp.Or(values[1].U16(4), codePageWestern)
	var pages codePageDecoder
	for id, key := range map[int]string{2: "title", 3: "subject", 4: "author", 5: "keywords", 6: "description", 12: "created", 13: "modified"} {
		v := values[id]
		switch n := min(v.I32(4), 4*core.MaxMetadataValue); {
		case v.U16(0) == typeWide:
			core.SetMeta(meta, key, core.CutAtNUL(v.Part(8, 2*n).Wide()))
		case v.U16(0) == typeBytes && page == 1200:
			core.SetMeta(meta, key, core.CutAtNUL(v.Part(8, n).Wide()))
		case v.U16(0) == typeBytes:
			core.SetMeta(meta, key, core.CutAtNUL(pages.decode(page, v.Part(8, n))))
		case v.U16(0) == typeTime:
			ticks := int64(v.I32(8))<<32 | int64(uint32(v.I32(4)))
			if seconds := ticks/1e7 - secondsTo1970; seconds > 0 {
				meta[key] = time.Unix(seconds, 0).UTC().Format(time.RFC3339)
			}
		}
	}
	return meta
}

package parse

import "time"

// summary reads what an office file of before 2007 says of itself. The text does without it, so
// damage here is no failure.
func (c *compound) summary() map[string]string {
	const (
		typeBytes, typeWide, typeTime = 0x1E, 0x1F, 0x40
		secondsTo1970                 = 11_644_473_600 // from 1601
	)
	meta := map[string]string{}
	data, err := c.read("summaryinformation")
	if err != nil {
		return meta
	}
	set := octets(data).from(octets(data).i32(44))
	values := map[int]octets{}
	for i := range min(set.i32(4), 256) {
		values[set.i32(8+8*i)] = set.from(set.i32(12 + 8*i))
	}
	page := orDefault(values[1].u16(4), pageWestern)
	var pages pageDecoder
	for id, key := range map[int]string{2: "title", 3: "subject", 4: "author", 5: "keywords", 6: "description", 12: "created", 13: "modified"} {
		v := values[id]
		switch n := min(v.i32(4), 4*maxMetadataValue); {
		case v.u16(0) == typeWide:
			setMeta(meta, key, untilZero(v.part(8, 2*n).wide()))
		case v.u16(0) == typeBytes && page == 1200:
			setMeta(meta, key, untilZero(v.part(8, n).wide()))
		case v.u16(0) == typeBytes:
			setMeta(meta, key, untilZero(pages.decode(page, v.part(8, n))))
		case v.u16(0) == typeTime:
			ticks := int64(v.i32(8))<<32 | int64(uint32(v.i32(4)))
			if seconds := ticks/1e7 - secondsTo1970; seconds > 0 {
				meta[key] = time.Unix(seconds, 0).UTC().Format(time.RFC3339)
			}
		}
	}
	return meta
}

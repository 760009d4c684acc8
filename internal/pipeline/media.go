package pipeline

import (
	"fmt"
	"math"
	"regexp"
	"time"
)

// Box is a rectangle in fractions of a page as it is displayed. The origin is at the top left.
type Box struct{ Left, Top, Right, Bottom float32 }

// WholePage returns the box that covers a page.
func WholePage() Box { return Box{Right: 1, Bottom: 1} }

// IsZero reports whether the box is unset.
func (b Box) IsZero() bool { return b == Box{} }

// IsValid reports whether the box has an area and lies on its page.
func (b Box) IsValid() bool {
	hasWidth := 0 <= b.Left && b.Left < b.Right && b.Right <= 1
	hasHeight := 0 <= b.Top && b.Top < b.Bottom && b.Bottom <= 1
	return hasWidth && hasHeight
}

// Figure identifies the picture that a block or chunk is about.
type Figure struct {
	// ID finds the picture in its source file again. See [IsFigureID] and [RegionID].
	ID string
	// Box is zero if the format has no page geometry.
	Box Box
	// Described is the byte offset in the text of the block or chunk at which a generated description
	// starts, or 0.
	Described int
}

var figureID = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// IsFigureID reports whether id has the form of a figure's id.
func IsFigureID(id string) bool { return figureID.MatchString(id) }

// TimeRange is a part of a recording, measured from its beginning.
type TimeRange struct{ Start, End time.Duration }

// TimeMark is the time at which a block of a chunk starts.
type TimeMark struct {
	Offset int // in the chunk's text
	At     time.Duration
}

const (
	regionFormat = "p%d-%d-%d-%d-%d"
	// regionUnits is the resolution of a box in an id: a fiftieth of a millimeter on A4.
	regionUnits = 10000
)

// RegionID returns the id of a figure that is a region of a page.
func RegionID(page int, b Box) string {
	units := func(fraction float32) int { return int(math.Round(float64(fraction) * regionUnits)) }
	return fmt.Sprintf(regionFormat, page, units(b.Left), units(b.Top), units(b.Right), units(b.Bottom))
}

// ParseRegionID reverses [RegionID]. It reports false for any other id.
func ParseRegionID(id string) (page int, b Box, ok bool) {
	var left, top, right, bottom int
	if _, err := fmt.Sscanf(id, regionFormat, &page, &left, &top, &right, &bottom); err != nil {
		return 0, Box{}, false
	}

	fraction := func(units int) float32 { return float32(units) / regionUnits }
	b = Box{Left: fraction(left), Top: fraction(top), Right: fraction(right), Bottom: fraction(bottom)}
	return page, b, page > 0 && b.IsValid() && RegionID(page, b) == id
}

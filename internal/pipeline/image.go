package pipeline

// Media types of the images that Granary renders.
const (
	TypePNG  = "image/png"
	TypeJPEG = "image/jpeg"
)

// Limits of rendering.
const (
	// DefaultImageSize is the longest side, in pixels, that LLM services accept without scaling.
	DefaultImageSize = 1568
	// MaxImageSize is the longest side that can be requested.
	MaxImageSize = 4096
	// MaxImagesPerJob bounds the requests of one job, whose results are all in memory.
	MaxImagesPerJob = 16
)

// Reasons for which an image cannot be rendered, besides those of parsing its source.
const (
	ReasonNoPages       = "NO_PAGES"        // the format has no fixed pages
	ReasonImageNotFound = "IMAGE_NOT_FOUND" // the source has no such page or figure
	ReasonImageTooLarge = "IMAGE_TOO_LARGE" // it takes too much memory or time
)

// ImageRequest asks for an image of a figure or, without FigureID, of a page.
type ImageRequest struct {
	FigureID string
	Page     int // starting at 1
	Region   Box // of the page; zero means all of it
	MaxSize  int // longest side in pixels; 0 means [DefaultImageSize]
}

// Image is a PNG or JPEG file.
type Image struct {
	Data          []byte
	MediaType     string
	Width, Height int
}

// Rendered is the result of one [ImageRequest].
type Rendered struct {
	Image
	Err error
}

// Passage is a part of the extracted text of one page.
type Passage struct {
	Page       int
	Context    string // the passage and the text around it
	Start, End int    // byte offsets of the passage in Context
}

// PageBox is a box on a page.
type PageBox struct {
	Page int
	Box  Box
}

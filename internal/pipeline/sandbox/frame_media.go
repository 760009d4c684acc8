package sandbox

import (
	"encoding/json"
	"fmt"
	"io"

	"granary.dev/granary/internal/pipeline"
)

// blockMedia has the figure, the time and the links of the block with an index.
type blockMedia struct {
	Block  int                 `json:"b"`
	Figure *pipeline.Figure    `json:"f,omitempty"`
	Time   *pipeline.TimeRange `json:"t,omitempty"`
	Links  []pipeline.Link     `json:"l,omitempty"`
}

// maxMediaBytes is the most that one [blockMedia] takes in JSON, without its links.
const maxMediaBytes = 512

// maxLinksBytes is the most that all links take in JSON, where an escape has six bytes.
const maxLinksBytes = 64*pipeline.MaxLinks + 6*pipeline.MaxLinksBytes

func mediaOf(blocks []pipeline.Block) (media []blockMedia) {
	for i, b := range blocks {
		if b.Figure != nil || b.Time != nil || len(b.Links) > 0 {
			media = append(media, blockMedia{Block: i, Figure: b.Figure, Time: b.Time, Links: b.Links})
		}
	}
	return media
}

// readMedia reads the frame that [answerFrame.Media] announces into blocks.
func readMedia(r io.Reader, blocks []pipeline.Block) error {
	data, err := readFrame(r, len(blocks)*maxMediaBytes+maxLinksBytes)
	if err != nil {
		return err
	}

	var media []blockMedia
	if err := json.Unmarshal(data, &media); err != nil {
		return fmt.Errorf("%w: bad media", errProtocol)
	}
	for _, m := range media {
		if m.Block < 0 || m.Block >= len(blocks) {
			return fmt.Errorf("%w: media of block %d", errProtocol, m.Block)
		}
		blocks[m.Block].Figure = m.Figure
		blocks[m.Block].Time = m.Time
		blocks[m.Block].Links = m.Links
	}
	return nil
}

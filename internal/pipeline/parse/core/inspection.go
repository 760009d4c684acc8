package core

import "image"

// Decoding the pictures of a file to look for letters costs several times as much as reading its text. That is well
// spent if it spares OCR or an LLM their work. Without those, it only decides about a warning, so it ends early, and
// the warning names the remaining pictures as unchecked.

// maxPixelsForWarning is enough for the logos of a file and a cover photo.
const maxPixelsForWarning = 2_000_000

// Inspection is the progress of the search for text in the pictures of a file.
type Inspection struct {
	Pixels        int64 // decoded so far
	HasUnreadText bool  // a picture has caused a warning
}

func (in *Inspection) add(size image.Point) { in.Pixels += int64(size.X) * int64(size.Y) }

// SkipsPictures reports whether further pictures stay unchecked. The caller must warn of them.
func (j *Job) SkipsPictures(progress Inspection) bool {
	isDone := progress.HasUnreadText || progress.Pixels > maxPixelsForWarning
	return isDone && !j.In.Scan.FindsHardPages && !j.RequireOCR()
}

// UncheckedPicture is the warning for a picture that [Job.SkipsPictures] applies to.
const UncheckedPicture = "not checked for text; to read any, " + NeedsOCR

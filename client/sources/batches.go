package sources

// Small files are uploaded in batches, because each call counts toward the tenant's limit of API calls.
const (
	// MaxBatchedFile is the size of the largest file that goes in a batch, in bytes.
	MaxBatchedFile = 256 << 10
	// NotBatched stands for the size of a source that must be sent by itself.
	NotBatched = -1
	// MaxAnnouncedFiles is the limit of AnnounceFiles.
	MaxAnnouncedFiles = 1000

	minBatchedFiles = 8       // fewer gain little
	maxBatchFiles   = 250     // the limit of BatchUploadDocuments
	maxBatchBytes   = 2 << 20 // of content
)

// Batches groups the small ones among files of the given sizes, and returns the positions of each group's files.
func Batches(sizes []int64) (batches [][]int) {
	var files int
	var bytes int64 // of the last batch
	for i, size := range sizes {
		if size == NotBatched || size > MaxBatchedFile {
			continue
		}

		if len(batches) == 0 || len(batches[len(batches)-1]) == maxBatchFiles || bytes+size > maxBatchBytes {
			batches = append(batches, nil)
			bytes = 0
		}
		batches[len(batches)-1] = append(batches[len(batches)-1], i)
		bytes += size
		files++
	}

	if files < minBatchedFiles {
		return nil
	}
	return batches
}

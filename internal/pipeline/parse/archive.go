package parse

import (
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// describeArchive returns the type of an archive, and no text. Ingestion makes a document of each of its files.
func describeArchive(j *core.Job) (*pipeline.Parsed, error) {
	return &pipeline.Parsed{MediaType: pipeline.ArchiveType(j.Head), Metadata: map[string]string{},
		Warnings: []string{"this is an archive; when it is added, each file in it becomes a document"}}, nil
}

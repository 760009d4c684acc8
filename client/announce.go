package client

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"slices"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client/bodylimit"
	"granary.dev/granary/client/sources"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// announce tells the server which files are about to come, so that the rules of their folders can follow them from
// another path.
func (u *folderUpload) announce(ctx context.Context) error {
	if len(u.files) < 2 {
		return nil
	}

	hasRules := true
	send := func(files []*granaryv1.AnnouncedFile) error {
		request := &granaryv1.AnnounceFilesRequest{Parent: u.kb.ID, Files: files}
		response, err := Call(ctx, u.kb.client.docs.AnnounceFiles, request)
		hasRules = !response.GetNoRules()
		return err
	}

	for part := range slices.Chunk(u.files, sources.MaxAnnouncedFiles) {
		var files []*granaryv1.AnnouncedFile
		for _, file := range part {
			files = append(files, &granaryv1.AnnouncedFile{Origin: file.spec.GetOrigin(), Sha256: hashOf(file.path)})
		}

		err := bodylimit.Split(files, send)
		if connect.CodeOf(err) == connect.CodeUnimplemented ||
			Reason(err) == "UPGRADE_UNFINISHED" { // an earlier release
			return nil
		}
		if err != nil || !hasRules {
			return err
		}
	}
	return nil
}

// hashOf returns "" for a file that cannot be read, whose upload reports that.
func hashOf(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }()

	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil {
		return ""
	}
	return hex.EncodeToString(hash.Sum(nil))
}

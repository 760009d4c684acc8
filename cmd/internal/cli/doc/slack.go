package doc

import (
	"io"
	"os"
	"path/filepath"

	"granary.dev/granary/internal/slackexport"
)

// slackExports holds the users of extracted Slack exports, by folder. The server gets one file at a
// time, so only the client can put names in place of the user ids in a day's messages.
type slackExports map[string]slackexport.Users

// usersFor returns the users of the export that a file of messages belongs to, or nil.
func (e slackExports) usersFor(file string) slackexport.Users {
	if !slackexport.IsDay(filepath.ToSlash(file)) {
		return nil
	}
	root := filepath.Dir(filepath.Dir(file))
	users, known := e[root]
	if !known {
		users = readSlackUsers(filepath.Join(root, slackexport.UsersFile))
		e[root] = users
	}
	return users
}

// readSlackUsers returns nil unless the path is the user directory of an export. It follows no link.
func readSlackUsers(path string) slackexport.Users {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	return slackexport.ReadUsers(f)
}

// openSlackDay opens a file of messages, with the names of users added.
func (src source) openSlackDay() (io.ReadCloser, error) {
	f, err := os.Open(src.file)
	if err != nil {
		return nil, err
	}
	named, err := src.slackUsers.AddNames(f)
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{named, f}, nil
}

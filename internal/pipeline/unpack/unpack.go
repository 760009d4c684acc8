// Package unpack lists the files of a ZIP or tar archive that can become documents.
//
// Authority: none. It reads the archive and temporary files, and never uses a member's name as a
// path. It holds at most one page or picture in memory, whatever the size of the members.
//
// Invariants:
//   - An archive that exceeds a [Limits] field is refused by [Open], before any member is delivered.
//   - Nested archives are expanded in place, and count toward the limits of the outermost one.
//   - Member paths are unique, relative, valid UTF-8 and free of control characters.
//   - A file that is left out is named in [Archive.Warnings], unless it is hidden or a system file.
//   - The pictures that an HTML or Markdown file in a ZIP archive shows are attached to that file.
package unpack

import (
	"context"
	"fmt"
	"io"
	"path"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/slackexport"
)

// Limits bound one archive, including the archives in it.
type Limits struct {
	Files       int   // entries other than folders
	Depth       int   // archives inside one another; 1 allows no nesting
	MemberBytes int64 // a larger member is skipped
	TotalBytes  int64 // expanded size
	Ratio       int64 // expanded size / archive size, beyond the first 16 MiB
}

// DefaultLimits returns the limits that servers use.
func DefaultLimits() Limits {
	return Limits{Files: 10_000, Depth: 4, MemberBytes: 64 << 20, TotalBytes: 2 << 30, Ratio: 200}
}

// ratioFrom is the expanded size up to which [Limits.Ratio] does not apply.
const ratioFrom = 16 << 20

// Scratch is a temporary file that is written once and then read at any offset.
type Scratch interface {
	io.ReaderFrom
	io.ReaderAt
	Remove() error
}

// Source is an archive to open.
type Source struct {
	Name       string // names the only member of a compressed file that is not a tar archive
	Data       io.ReaderAt
	Size       int64
	Limits     Limits
	NewScratch func() (Scratch, error) // for nested archives
}

// Member is a file of an archive. Body is valid until the visit returns.
type Member struct {
	Path string // identifies it, such as "part-1.zip/notes/plan.md"
	Name string // the path for people; it differs if the archive uses a national code page
	Body io.Reader
}

// Archive is an archive that is known to be within its limits.
type Archive struct {
	source   Source
	warnings []string

	slackUsers     slackexport.Users
	slackDirectory string // the path of the users, which has contact details and no messages
}

// Open checks an archive against its limits. Faults of the archive are [*pipeline.Error].
func Open(ctx context.Context, s Source) (*Archive, error) {
	a := &Archive{source: s}
	w := newWalker(ctx, s, func(m Member) error {
		if a.slackUsers == nil && path.Base(m.Path) == slackexport.UsersFile {
			if a.slackUsers = slackexport.ReadUsers(m.Body); a.slackUsers != nil {
				a.slackDirectory = m.Path
			}
		}
		return nil
	})
	if err := w.walk(); err != nil {
		return nil, err
	}
	if w.members == 0 {
		a.warnings = append(a.warnings, "the archive has no supported files")
	}
	a.warnings = append(a.warnings, w.skipped.warnings()...)
	return a, nil
}

// Warnings describes the files that are left out.
func (a *Archive) Warnings() []string { return a.warnings }

// Each visits the members in the archive's order, and stops at the first error.
func (a *Archive) Each(ctx context.Context, visit func(Member) error) error {
	return newWalker(ctx, a.source, func(m Member) (err error) {
		if m.Path == a.slackDirectory {
			return nil
		}
		if a.slackUsers != nil && slackexport.IsDay(m.Path) {
			if m.Body, err = a.slackUsers.AddNames(m.Body); err != nil {
				return err
			}
		}
		return visit(m)
	}).walk()
}

func failf(reason, format string, args ...any) error {
	return &pipeline.Error{Stage: "parse", Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func tooLarge(format string, args ...any) error {
	return failf(
		"ARCHIVE_TOO_LARGE",
		format+"; split it into smaller archives, or extract it and add the folder",
		args...)
}

func damaged(path string, cause error) error {
	where := ""
	if path != "" {
		where = fmt.Sprintf(" at %.200q", strings.TrimSuffix(path, "/"))
	}
	return &pipeline.Error{
		Stage:   "parse",
		Reason:  "MALFORMED",
		Err:     cause,
		Message: "the archive is truncated or damaged" + where + "; download or create it again",
	}
}

// skipList groups the files that are left out by cause.
type skipList []skipGroup

type skipGroup struct {
	cause    string
	count    int
	examples []string
}

func (l *skipList) add(cause, path string) {
	const maxExamples = 3
	i := 0
	for i < len(*l) && (*l)[i].cause != cause {
		i++
	}
	if i == len(*l) {
		*l = append(*l, skipGroup{cause: cause})
	}
	g := &(*l)[i]
	g.count++
	if g.count <= maxExamples {
		g.examples = append(g.examples, fmt.Sprintf("%.80q", path))
	}
}

func (l skipList) warnings() (out []string) {
	for _, g := range l {
		files := strings.Join(g.examples, ", ")
		if more := g.count - len(g.examples); more > 0 {
			files += fmt.Sprintf(" and %d more", more)
		}
		out = append(out, fmt.Sprintf("skipped (%s): %s", g.cause, files))
	}
	return out
}

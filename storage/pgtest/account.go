//go:build unix

package pgtest

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"granary.dev/granary/internal/testkit/childproc"
)

// account is the user that the server runs as when the tests run as root.
type account struct {
	name     string
	uid, gid int
}

// serverAccount returns nil if the server can run as the tests' own user.
func serverAccount() (*account, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	for _, name := range []string{"postgres", "nobody"} {
		u, err := user.Lookup(name)
		if err != nil {
			continue
		}
		uid, errUID := strconv.Atoi(u.Uid)
		gid, errGID := strconv.Atoi(u.Gid)
		if err := errors.Join(errUID, errGID); err != nil {
			return nil, fmt.Errorf("pgtest: user %s: %w", name, err)
		}
		return &account{name: name, uid: uid, gid: gid}, nil
	}
	return nil, errors.New("pgtest: PostgreSQL does not run as root, and there is no user postgres or nobody")
}

// attr returns the attributes that run a process as the account, in its own process group. Ctrl-C must not
// reach the server before the tests have closed it.
func (a *account) attr() *syscall.SysProcAttr {
	attr := childproc.Attributes(syscall.SIGQUIT)
	if a != nil {
		attr.Credential = &syscall.Credential{Uid: uint32(a.uid), Gid: uint32(a.gid), Groups: []uint32{}}
	}
	return attr
}

// environment returns a minimal environment, without variables that would affect the server, such as PGDATA,
// PGPORT or a locale that translates its log.
func environment() []string {
	return []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "TZ=UTC"}
}

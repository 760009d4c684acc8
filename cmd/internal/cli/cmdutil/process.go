package cmdutil

import "slices"

// process is the place of a process in its terminal's job control.
type process struct {
	name          string
	parent, group int
	foreground    int // the group that may read the terminal; not positive without one
}

// wrappers run one command, and stay as its parent. Others, such as env and nice, replace themselves with it.
var wrappers = []string{"sudo", "sudo-rs", "doas", "su", "runuser", "time", "timeout"}

// isScripted reports whether a process was not typed at a prompt. An interactive shell makes each command the leader
// of the foreground process group, whereas the commands of a script or of make stay in that program's group. In doubt
// it returns false, so that the user is asked.
func isScripted(pid int, find func(pid int) (process, bool)) bool {
	p, ok := find(pid)
	if !ok {
		return false
	}

	// The outermost wrapper decides, because sudo may give its command a terminal and a group of its own.
	for {
		parent, ok := find(p.parent)
		if !ok || !slices.Contains(wrappers, parent.name) {
			break
		}
		pid, p = p.parent, parent
	}

	isInBackground := p.foreground > 0 && p.foreground != p.group
	return p.group != pid || isInBackground
}

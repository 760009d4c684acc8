package cmdutil

import (
	"os"
	"runtime"
	"testing"
)

func TestOnlyATypedCommandAsksBeforeWidening_M7(t *testing.T) {
	// The shell is process 1. Its descendants follow from 2 on, and the last is the command.
	for name, c := range map[string]struct {
		descendants []process
		asks        bool
	}{
		"typed":               {[]process{{"granary", 1, 2, 2}}, true},
		"in the background":   {[]process{{"granary", 1, 2, 1}}, false},
		"script":              {[]process{{"sh", 1, 2, 2}, {"granary", 2, 2, 2}}, false},
		"sudo":                {[]process{{"sudo", 1, 2, 2}, {"granary", 2, 2, 2}}, true},
		"sudo with a pty":     {[]process{{"sudo", 1, 2, 2}, {"sudo", 2, 3, 4}, {"granary", 3, 4, 4}}, true},
		"sudo in a script":    {[]process{{"sh", 1, 2, 2}, {"sudo", 2, 2, 2}, {"granary", 3, 4, 4}}, false},
		"script under sudo":   {[]process{{"sudo", 1, 2, 2}, {"sh", 2, 3, 3}, {"granary", 3, 3, 3}}, false},
		"timeout in a script": {[]process{{"sh", 1, 2, 2}, {"timeout", 2, 3, 2}, {"granary", 3, 3, 2}}, false},
		"unknown":             {nil, true},
	} {
		find := func(pid int) (process, bool) {
			if pid < 2 {
				return process{}, false
			}
			return c.descendants[pid-2], true
		}
		app := &App{Env: Env{
			IsTerminal: func(any) bool { return true },
			IsScripted: func() bool { return isScripted(len(c.descendants)+1, find) },
		}}

		if asks := app.newConsent().isRequired.Load(); asks != c.asks {
			t.Errorf("%s: asks is %v", name, asks)
		}
	}
}

func TestFindProcessKnowsThisOne(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" {
		t.Skip("processes are unknown on this system")
	}
	if p, ok := findProcess(os.Getpid()); !ok || p.parent != os.Getppid() || p.name == "" {
		t.Errorf("got %+v", p)
	}
}

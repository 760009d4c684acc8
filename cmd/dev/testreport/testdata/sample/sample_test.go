package sample

import (
	"os"
	"testing"
)

func TestPasses(t *testing.T) { t.Log("chatter") }

func TestFails(t *testing.T) { t.Error("wrong sum") }

func TestSkips(t *testing.T) {
	t.Log("chatter")
	t.Skip("no database:", t.Name())
}

func TestSubtests(t *testing.T) {
	t.Run("read", TestSkips)
	t.Run("write", TestSkips)
}

func TestDependsOnTheRun(t *testing.T) {
	switch os.Getenv("SAMPLE") {
	case "":
		t.Skip("not in this run")
	case "crash":
		go func() { panic("crashed") }()
		select {}
	}
}

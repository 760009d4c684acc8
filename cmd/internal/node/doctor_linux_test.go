package node_test

import (
	"os"
	"path/filepath"
	"testing"

	"granary.dev/granary/storage/storagetest"
)

func TestO4_DoctorNamesAFullDisk(t *testing.T) {
	storagetest.OnSmallDisk(t, 10<<20, func(dir string) {
		config := "dev: true\nlisten: 127.0.0.1:0\nmetrics: {listen: none}\nocr: {provider: none}\ndata: " + dir
		expectFindings(t, checkConfig(t, config), "ok disk")
		ok(0, os.WriteFile(filepath.Join(dir, "most"), make([]byte, 19<<19), 0o600))(t)
		expectFindings(t, checkConfig(t, config), "warning disk 0 of 10 MiB free")
		storagetest.Fill(t, dir, "rest")
		expectFindings(t, checkConfig(t, config), "error disk no space")
	})
}

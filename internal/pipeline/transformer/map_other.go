//go:build !unix

package transformer

import "os"

// mapFile reads the file into memory.
func mapFile(f *os.File, size int) (data []byte, unmap func() error, err error) {
	data = make([]byte, size)
	_, err = f.ReadAt(data, 0)
	return data, func() error { return nil }, err
}

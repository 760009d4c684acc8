//go:build !unix

package hub

// lockFolder does nothing: there is no lock that ends with its holder here.
func lockFolder(string) (unlock func(), err error) { return func() {}, nil }

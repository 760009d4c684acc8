package devserver

import (
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"granary.dev/granary/cmd/internal/devllm"
	"granary.dev/granary/cmd/internal/login"
	"granary.dev/granary/gateway/console/signin"
)

// consoleTokenTTL is how long the console link of a development server keeps a browser signed in.
const consoleTokenTTL = 7 * 24 * time.Hour

// Welcome prints the server's address and the first commands to try.
func (s *Server) Welcome(out io.Writer) error {
	_, err := fmt.Fprintf(out, `granary serves on %[1]s (tenant dev; token in %[2]s)

  granary kb create handbook%[3]s
  granary doc add handbook ./docs --wait%[3]s
  granary search handbook "how do I rotate the signing key?"%[3]s

To use the CLI from any directory:

  granary login %[1]s --token-file %[2]s

Over HTTP:

  TOKEN=$(cat %[2]s)
  curl -H "Authorization: Bearer $TOKEN" -H 'Content-Type: application/json' \
    -d '{"knowledgeBase":"handbook","query":"how do I rotate the signing key?"}' \
    %[1]s/granary.v1.SearchService/Search

%[4]s`, s.URL, s.tokenPath(), s.clientFlags(), devllm.Advice(s.LLM.Provider, s.LLM.Model))
	if err != nil {
		return err
	}
	return s.printConsoleLink(out)
}

// clientFlags returns the flags that the CLI needs to find this server and its token, each after a space.
func (s *Server) clientFlags() (flags string) {
	hasDefaultData := s.Data == "data"
	if !hasDefaultData {
		flags = " --data " + s.Data
	}

	// Without any flag, the CLI would call the server that the user has logged in to.
	if s.URL != "http://127.0.0.1:8080" || hasDefaultData && loggedInElsewhere(s.URL) {
		flags += " --server " + s.URL
	}
	return flags
}

// loggedInElsewhere reports whether the user's CLI defaults to another server.
func loggedInElsewhere(server string) bool {
	dir, err := os.UserConfigDir()
	if err != nil {
		return false
	}
	known, err := login.Read(login.Path(dir))
	return err == nil && known.Server != "" && known.Server != server
}

// printConsoleLink prints the console's address. Only a terminal gets a link that signs in, because files and
// pipes are logs, which others may read.
func (s *Server) printConsoleLink(out io.Writer) error {
	if file, ok := out.(*os.File); !ok || !term.IsTerminal(int(file.Fd())) {
		_, err := fmt.Fprintf(out, "In a browser (sign in with the file %s):\n\n  %s/console\n\n",
			s.tokenPath(), s.URL)
		return err
	}

	tenant, operator, err := s.issueTokens(consoleTokenTTL)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "In a browser (this link signs you in, once, within %.0f minutes):\n\n  %s\n\n",
		signin.LinkLife.Minutes(), s.Link.Open(s.URL, tenant, operator))
	return err
}

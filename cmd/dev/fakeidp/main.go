// Command fakeidp serves a fake of an identity provider on loopback, for browser tests and trials by hand. Once it
// listens, it prints a line of JSON with its issuer, its ports, and the address that controls it:
//
//	fakeidp -flavor entra -port 9000
//	CONTROL=http://127.0.0.1:9000/control
//	curl $CONTROL/clients --json '{"id": "granary", "secret": "s", "redirect_uris": ["…"], "groups": true}'
//	curl $CONTROL/accounts --json '{"id": "ada", "email": "ada@acme.example", "groups": ["hr"]}'
//	curl $CONTROL/down --json true
//
// A request replaces the [oidctest.Client] or [oidctest.Account] with its id.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"granary.dev/granary/internal/testkit/oidctest"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "fakeidp:", err)
		os.Exit(1)
	}
}

func run() error {
	flavor := flag.String("flavor", "standard", "standard, google, entra, okta or okta-custom")
	port := flag.Int("port", 0, "the port of the issuer (default: a free one)")
	apiPort := flag.Int("api-port", 0, "the port that stands for the provider's other hosts (default: a free one)")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	fake, err := oidctest.ListenFake(oidctest.Flavor(*flavor), *port, *apiPort)
	if err != nil {
		return err
	}
	defer fake.Close()

	addresses := map[string]any{"issuer": fake.Issuer, "ports": fake.Ports, "control": fake.URL + "/control"}
	if err := json.NewEncoder(os.Stdout).Encode(addresses); err != nil {
		return err
	}

	<-ctx.Done()
	return nil
}

package llm

import (
	"errors"
	"fmt"
	"net/url"

	"granary.dev/granary/internal/lazyregexp"
)

var (
	azureAddress = lazyregexp.New(
		`(?i)^https://[a-z0-9-]+\.(openai|cognitiveservices|services\.ai)\.azure\.com([:/]|$)`,
	)
	azureDeployment = lazyregexp.New(`^/openai/deployments/([^/]+)`)
)

// useAzureV1 turns the address that Azure's portal shows into that of the same resource's v1 API, which is compatible
// with OpenAI's. It leaves an address without api-version as it is.
func useAzureV1(u *url.URL, model string) error {
	if query := u.Query(); len(query) != 1 || !query.Has("api-version") {
		return nil
	}
	if !azureAddress.MatchString(u.String()) {
		return errors.New("the URL must not have query parameters; for Azure, use the one that ends in /openai/v1")
	}

	// The v1 API finds the deployment by the model's name.
	if m := azureDeployment.FindStringSubmatch(u.Path); m != nil && m[1] != model {
		return fmt.Errorf("the model must be %q, the name of the Azure deployment in the URL", m[1])
	}

	u.Path, u.RawPath, u.RawQuery = "/openai/v1", "", ""
	return nil
}

// Package client is the Go client for Granary, a retrieval server for RAG and search.
//
//	granary, err := client.New("https://kb.example.com", client.Token(os.Getenv("GRANARY_TOKEN")))
//	kb := granary.KB("handbook")
//	documents, err := kb.Add(ctx, "docs")
//	answer, err := kb.Search(ctx, "how do I rotate the signing key?")
//	for event, err := range kb.Watch(ctx) { … }
//
// Transient errors are retried with backoff, and idempotency keys make retried writes safe. Errors have
// the type [*Error] and carry the API's stable reasons. Use [Call] with the generated clients for the
// rest of the API:
//
//	tenants := granaryv1connect.NewTenantServiceClient(granary.Conn())
//	usage, err := client.Call(ctx, tenants.GetUsage, &granaryv1.GetUsageRequest{})
//
// The package does not import the server.
package client

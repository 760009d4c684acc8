package client_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"granary.dev/granary/client"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

func ExampleKB_Search() {
	granary, err := client.New("http://127.0.0.1:8080", client.Token(os.Getenv("GRANARY_TOKEN")))
	if err != nil {
		log.Fatal(err)
	}
	answer, err := granary.KB(
		"handbook",
	).Search(
		context.Background(),
		"how do I rotate the signing key?",
		func(r *granaryv1.SearchRequest) {
			r.Filter = `metadata.team = "search"`
		},
	)
	if err != nil {
		log.Fatal(err)
	}
	for _, hit := range answer.GetHits() {
		fmt.Println(client.Citation(hit), hit.GetText())
	}
}

func ExampleKB_Watch() {
	granary, err := client.New("http://127.0.0.1:8080", client.Token(os.Getenv("GRANARY_TOKEN")))
	if err != nil {
		log.Fatal(err)
	}
	for event, err := range granary.KB("handbook").Watch(context.Background()) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(event.GetType(), event.GetDocument())
	}
}

func ExampleCall() {
	granary, err := client.New("http://127.0.0.1:8080", client.Token(os.Getenv("GRANARY_TOKEN")))
	if err != nil {
		log.Fatal(err)
	}
	tenants := granaryv1connect.NewTenantServiceClient(granary.Conn())
	usage, err := client.Call(context.Background(), tenants.GetUsage, &granaryv1.GetUsageRequest{})
	if client.Reason(err) == "PERMISSION_DENIED" {
		log.Fatal("ask an admin for a role")
	}
	fmt.Println(usage.GetUsage().GetQuotas())
}

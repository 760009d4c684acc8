package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"granary.dev/granary/client/bodylimit"
	"granary.dev/granary/client/sources"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// part is the most bytes of one message.
	part = 4 << 20
	// atOnce is how many documents are sent at the same time.
	atOnce = 4
)

// Add adds a file, a folder or a web page. It returns when the documents are durably queued; use [KB.Wait]
// to wait until they are processed. The edit functions can set metadata and other fields.
//
// A document is identified by its source: an edited file becomes a new version, and an unchanged file
// changes nothing. Hidden files and file types without text are skipped in folders. Small files share API
// calls. A failed source does not stop the others: Add returns the documents that were added, and an error for the rest.
func (k *KB) Add(
	ctx context.Context,
	source string,
	edit ...func(*granaryv1.DocumentSpec),
) ([]*granaryv1.Document, error) {
	if strings.HasPrefix(source, "http://") || strings.HasPrefix(source, "https://") {
		spec := k.spec(source, edit)
		d, err := k.create(ctx, &granaryv1.CreateDocumentRequest{
			Spec:   spec,
			Source: &granaryv1.CreateDocumentRequest_Url{Url: source},
		})
		if err != nil {
			return nil, err
		}
		return []*granaryv1.Document{d}, nil
	}

	a := &folderUpload{kb: k}
	for file, err := range sources.Files(source) {
		if err == nil && ctx.Err() != nil {
			return nil, fmt.Errorf("%s: %w", source, ctx.Err())
		}
		if err != nil {
			a.failed = append(a.failed, fmt.Errorf("%s: %w", file.Path, err))
			continue
		}

		spec := k.spec(file.Name, edit)
		if spec.GetOrigin() == "" {
			spec.Origin = file.Origin
		}
		a.files = append(a.files, &fileUpload{path: file.Path, spec: spec})
	}

	if err := a.announce(ctx); err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	a.run(ctx)
	return a.added, errors.Join(a.failed...)
}

// AddContent adds the content of a reader as a document with the given name.
func (k *KB) AddContent(
	ctx context.Context,
	name string,
	content io.Reader,
	edit ...func(*granaryv1.DocumentSpec),
) (*granaryv1.Document, error) {
	spec := &granaryv1.DocumentSpec{KnowledgeBase: k.ID, DisplayName: name}
	for _, change := range edit {
		change(spec)
	}
	return k.send(ctx, spec, content)
}

func (k *KB) spec(name string, edit []func(*granaryv1.DocumentSpec)) *granaryv1.DocumentSpec {
	spec := &granaryv1.DocumentSpec{
		KnowledgeBase: k.ID,
		DisplayName:   sources.Normalize(name),
		DocumentId:    sources.ID(name),
	}
	for _, change := range edit {
		change(spec)
	}
	return spec
}

// send uploads a document in one request, or in parts if it is large or a proxy rejects that request.
func (k *KB) send(ctx context.Context, spec *granaryv1.DocumentSpec, content io.Reader) (*granaryv1.Document, error) {
	first, err := io.ReadAll(io.LimitReader(content, part))
	if err != nil {
		return nil, err
	}

	if len(first) < part {
		inline := &granaryv1.CreateDocumentRequest_Data{Data: first}
		d, err := k.create(ctx, &granaryv1.CreateDocumentRequest{Spec: spec, Source: inline})
		if !bodylimit.Exceeded(err) {
			return d, err
		}
	}

	token, err := k.client.documentCalls().UploadParts(ctx, io.MultiReader(bytes.NewReader(first), content), part)
	if err != nil {
		return nil, err
	}
	uploaded := &granaryv1.CreateDocumentRequest_UploadToken{UploadToken: token}
	return k.create(ctx, &granaryv1.CreateDocumentRequest{Spec: spec, Source: uploaded})
}

func (k *KB) create(ctx context.Context, request *granaryv1.CreateDocumentRequest) (*granaryv1.Document, error) {
	answer, err := Call(ctx, k.client.docs.CreateDocument, request)
	if err == nil && request.GetSpec().GetAccess() != nil && answer.GetDocument().GetAccess() == nil {
		err = ErrRuleIgnored
	}
	return answer.GetDocument(), err
}

package service

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Files reads the files of tenants; [storeapi.FileStore] satisfies it.
type Files interface {
	// Files reads files by their ids; unknown ones are left out.
	Files(ctx context.Context, tenant string, ids []string) ([]storeapi.File, error)
	ListFiles(ctx context.Context, tenant string, q storeapi.FileQuery) ([]storeapi.File, error)
	FileUsers(ctx context.Context, tenant, file, after string, limit int) ([]string, error)
}

// FileProto returns a file as clients see it.
func FileProto(f tenant.File) *v1.File {
	out := &v1.File{
		Name:        rpc.FilesPrefix + f.ID,
		DisplayName: f.Name,
		Purpose:     f.Purpose,
		MediaType:   f.MediaType,
		SizeBytes:   f.Size,
		Sha256:      f.SHA256,
		CreateTime:  timestamppb.New(f.Created),
		Creator:     f.By,
	}
	out.ExpireTime = rpc.Timestamp(f.ExpireAt)
	return out
}

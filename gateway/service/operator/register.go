package operator

import (
	"cmp"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/report"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Config is what the services need besides the backend. The gateway's Config documents each field.
type Config struct {
	Cluster    Cluster
	SingleNode Overview
	Caches     Caches
	Keys       Keys
	Backups    Backups
	Bucket     Bucket
	Doctor     Doctor
	Tenants    TenantDirectory
	Usage      report.Source
	KeyPepper  caller.Secret
}

// base is embedded in each service.
type base struct {
	*service.Backend
	cfg Config
}

// Register adds the services to the server of operators.
func Register(s *connect.Server, backend *service.Backend, cfg Config) {
	o := operations{&base{backend, cfg}}
	granaryv1connect.RegisterClusterServiceHandler(s, o)
	granaryv1connect.RegisterEncryptionServiceHandler(s, encryption{o})
	granaryv1connect.RegisterBucketServiceHandler(s, bucket{o})
	granaryv1connect.RegisterBackupServiceHandler(s, backups{o})
	granaryv1connect.RegisterDoctorServiceHandler(
		s,
		cmp.Or[Doctor](cfg.Doctor, granaryv1connect.UnimplementedDoctorServiceHandler{}),
	)
	granaryv1connect.RegisterTenantAdminServiceHandler(s, tenantAdmin{o})
}

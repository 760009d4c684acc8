package operator

import "granary.dev/granary/proto/gen/granary/v1/granaryv1connect"

// Doctor serves granary.v1.DoctorService. It needs nothing of the gateway but its interceptors.
type Doctor = granaryv1connect.DoctorServiceHandler

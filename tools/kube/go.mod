module granary.dev/granary/tools/kube

go 1.26.7

toolchain go1.27.3

module granary.dev/granary/cmd/granary-autoscaler/kubetest

go 1.26.7

toolchain go1.27.3

require granary.dev/granary/tools/kube v0.0.0

replace granary.dev/granary/tools/kube => ../../../tools/kube

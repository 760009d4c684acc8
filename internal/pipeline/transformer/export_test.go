package transformer

import "granary.dev/granary/internal/pipeline/embed/gemm"

func (o Options) WithKernel(k gemm.Kernel) Options {
	o.kernel = &k
	return o
}

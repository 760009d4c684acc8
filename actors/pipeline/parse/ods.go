package parse

func (r *odfReader) sheets(*xmlWalk) error {
	return failf(ReasonUnsupported, "this kind of file is not supported")
}

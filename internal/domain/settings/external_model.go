package settings

import (
	"strconv"
	"strings"
)

const (
	externalPrefix = "external:"
	// maxExternalDimensions is the longest vector that an index takes.
	maxExternalDimensions = 4096
)

// ParseExternalModel splits the id external:NAME/DIMENSIONS of a model whose vectors the callers supply. It returns
// NAME/DIMENSIONS, which is the model's id as a service, and the dimensions. They are 0 for any other id.
func ParseExternalModel(id string) (serviceID string, dimensions int) {
	serviceID, ok := strings.CutPrefix(id, externalPrefix)
	slash := strings.LastIndexByte(serviceID, '/')
	if !ok || slash < 1 {
		return "", 0
	}
	n, err := strconv.Atoi(serviceID[slash+1:])
	if err != nil || n < 1 || n > maxExternalDimensions {
		return "", 0
	}
	return serviceID, n
}

// IsExternalModel reports whether id is the valid id of an external model.
func IsExternalModel(id string) bool {
	_, dimensions := ParseExternalModel(id)
	return dimensions > 0
}

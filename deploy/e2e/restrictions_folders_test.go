package e2e

import (
	"slices"
	"testing"
)

// The part of TestARestrictionIsAppliedOrRefusedOnEveryRoute_M7 for the rules of folders (M10).

var restrictWholeKB = viaRPC("AccessRuleService/SetFolderAccess",
	`"knowledgeBase": "{kb}", "folder": "/", "access": {rule}`)

// checkUnderFolderRule takes an inbound route into a restricted knowledge base. The route's own rule admits everyone,
// so only the folder's can hide its documents.
func (env *restrictionEnv) checkUnderFolderRule(t *testing.T, route sequence) {
	s := env.newScenario(t, onlyHR)
	s.mustApply(t, sequence{restrictWholeKB})

	s.rule = typedRule{Allow: [][]string{{"everyone"}}}
	s.mustApply(t, route)
	if s.finds(t, excludedUser) || !s.finds(t, admittedUser) {
		t.Error("the wrong users find the document")
	}
}

// fitsUnderFolderRule is false for the routes that replace the folder's rule, or wait for the excluded user to find a
// document.
func fitsUnderFolderRule(route sequence) bool {
	return !slices.ContainsFunc(route, func(s routeStep) bool {
		return s.route == restrictWholeKB.route || s.route == "ConnectorService/UpdateConnector"
	})
}

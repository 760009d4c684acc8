package e2e

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"granary.dev/granary/cmd/testkit/commandtree"
	"granary.dev/granary/internal/connector/connectortest"
	"granary.dev/granary/internal/connector/registry"
	"granary.dev/granary/internal/testkit/testsize"
)

// M7: a restriction is applied or refused on every route. The rules are in testdata/access_rules.json, and the routes
// in restrictions_routes_test.go. The console's restrictions.spec.ts types the same rules into its forms.
//
// To test another build: go test ./deploy/e2e -run M7 -binary /path/to/granary
func TestARestrictionIsAppliedOrRefusedOnEveryRoute_M7(t *testing.T) {
	runInParallel(t)
	env := newRestrictionEnv(t)

	for _, route := range inboundRoutes {
		t.Run("in/"+route.name(), func(t *testing.T) { env.checkInbound(t, route, nil) })
		if fitsUnderFolderRule(route) {
			t.Run("folder/"+route.name(), func(t *testing.T) { env.checkUnderFolderRule(t, route) })
		}
	}

	for _, route := range changeRoutes {
		t.Run("change/"+route.change.name(), func(t *testing.T) { env.checkChange(t, route) })
	}
	for _, route := range editRoutes {
		t.Run("edit/"+route.command, func(t *testing.T) { env.checkEdit(t, route) })
	}
	t.Run("change/role", env.checkRaisedRole)

	for _, name := range slices.Sorted(maps.Keys(connectorSources)) {
		t.Run("connector/"+name, func(t *testing.T) {
			if name != "gdrive" { // each source is a program to link, and this one has permissions of its own
				testsize.Long(t)
			}
			source := connectorSources[name]
			settings := connectortest.StartSourceOf(
				t,
				"granary.dev/granary/internal/connector/"+source.pkg,
				source.test,
			)
			values := map[string]string{"{type}": name, "{settings}": toJSON(map[string]string(settings))}

			env.checkInbound(t, restrictedSource, values)
			t.Run("later", func(t *testing.T) { env.checkInbound(t, laterRestrictedSource, values) })
		})
	}

	for i, rule := range env.rules {
		t.Run("out/"+rule.Name, func(t *testing.T) {
			if i > 0 {
				testsize.Long(t)
			}
			s := env.newScenario(t, rule)
			s.mustApply(t, outboundDocuments)

			for _, route := range outboundRoutes {
				// Filters and hidden fields do not depend on the rule.
				if route.steps.has("{user}") || i == 0 {
					t.Run(route.steps.name(), func(t *testing.T) { s.checkOutbound(t, route) })
				}
			}
		})
	}
}

// checkInbound sends each rule through a route, and then searches as both users.
func (env *restrictionEnv) checkInbound(t *testing.T, route sequence, values map[string]string) {
	for _, rule := range env.rules {
		t.Run(rule.Name, func(t *testing.T) {
			s := env.newScenario(t, rule)
			maps.Copy(s.values, values)
			s.mustApply(t, route)

			if s.finds(t, excludedUser) {
				t.Error("leak: the excluded user finds the document")
			}
			if !s.finds(t, admittedUser) {
				t.Error("lockout: the admitted user does not find the document")
			}
		})
	}
}

// mustApply runs a route that takes the scenario's rule. It ends the test if the route refuses an ambiguous rule.
func (s *scenario) mustApply(t *testing.T, route sequence) {
	for _, step := range route {
		_, err := step.run(t, s)
		switch {
		case err == nil:
		case s.rule.Ambiguous && step.restriction() == "{rule}":
			t.Skip("refused: ", err)
		default:
			t.Fatalf("failed: %s: %v", step.route, err)
		}
	}
}

// checkOutbound reads through a route with restrictions that hide the secret, and with one that does not.
func (s *scenario) checkOutbound(t *testing.T, route outboundRoute) {
	read := func(user, filter, hidden string) (string, error) {
		s.values["{user}"], s.values["{filter}"], s.values["{hidden}"] = user, filter, hidden
		return s.read(t, route.steps)
	}

	for _, user := range testsize.Of([]string{excludedUser, "U2@example.com"}, []string{excludedUser}) {
		if text, _ := read(user, "metadata.team='none'", "cost, supplier"); strings.Contains(text, route.shows) {
			t.Errorf("leak: to %s: %.300s", user, text)
		}
	}

	// Without this control, a broken request would pass.
	text, err := read(admittedUser, "metadata.team!='none'", "cost")
	isRefused := route.misplaced && err != nil
	if !strings.Contains(text, route.shows) && !isRefused {
		t.Errorf("lockout: there is no %q in: %.600s", route.shows, text)
	}
}

// A new RPC, command or connector that takes a restriction fails here until it has a row.
func TestEveryRouteThatTakesARestrictionHasARow_M7(t *testing.T) {
	all := slices.Concat(inboundRoutes...)
	for _, route := range outboundRoutes {
		all = append(all, route.steps...)
	}
	require := func(route, restriction string) {
		covers := func(s routeStep) bool { return s.route == route && s.restriction() == restriction }
		if !slices.ContainsFunc(all, covers) && exemptRoutes[route] == "" {
			t.Errorf("no row passes %s to %s", restriction, route)
		}

		changes := func(r changeRoute) bool { return slices.ContainsFunc(r.change, covers) }
		if restriction == "{rule}" && !slices.ContainsFunc(changeRoutes, changes) && exemptRoutes[route] == "" {
			t.Errorf("no row changes a rule through %s", route)
		}
	}

	for route, request := range requestsByRPC() {
		for _, restriction := range restrictionsIn(request, map[protoreflect.FullName]bool{}) {
			require(route, restriction)
		}
	}

	byFlag := map[string]string{
		"allow": "{rule}", "require": "{rule}", "deny": "{rule}", "rule": "{rule}", "access": "{rule}",
		"as-user": "{user}", "as-group": "{user}", "user": "{user}",
		"filter": "{filter}", "hidden-fields": "{hidden}",
	}
	for command, flags := range commandtree.Flags() {
		for _, flag := range flags {
			if restriction, ok := byFlag[flag]; ok {
				require(command, restriction)
			}
		}
	}

	for _, typ := range registry.Types() {
		if _, ok := connectorSources[typ.Name]; !ok {
			t.Errorf("the connector %s has no source", typ.Name)
		}
	}
}

// requestsByRPC returns the request of each public RPC, by "Service/Method".
func requestsByRPC() map[string]protoreflect.MessageDescriptor {
	requests := map[string]protoreflect.MessageDescriptor{}
	protoregistry.GlobalFiles.RangeFilesByPackage("granary.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				method := service.Methods().Get(j)
				requests[fmt.Sprintf("%s/%s", service.Name(), method.Name())] = method.Input()
			}
		}
		return true
	})
	return requests
}

// restrictionsIn returns the placeholders of the restrictions that a message can carry at any depth.
func restrictionsIn(message protoreflect.MessageDescriptor, seen map[protoreflect.FullName]bool) (found []string) {
	switch {
	case message == nil || seen[message.FullName()]:
		return nil
	case message.Name() == "AccessRule":
		return []string{"{rule}"}
	case message.Name() == "EndUser":
		return []string{"{user}"}
	}

	seen[message.FullName()] = true
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		if strings.Contains(string(field.Name()), "filter") {
			found = append(found, "{filter}")
		}
		found = append(found, restrictionsIn(field.Message(), seen)...)
	}
	return found
}

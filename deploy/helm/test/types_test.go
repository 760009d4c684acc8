package chart

import (
	"testing"

	cnpg "github.com/cloudnative-pg/cloudnative-pg/api/v1"
	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	apps "k8s.io/api/apps/v1"
	autoscaling "k8s.io/api/autoscaling/v2"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	rbac "k8s.io/api/rbac/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"
)

// objectStore has the fields of the Barman Cloud plugin's ObjectStore that the tests set.
type objectStore struct {
	APIVersion, Kind string
	Metadata         struct {
		Name, Namespace     string
		Labels, Annotations map[string]string
	}
	Spec struct {
		Configuration                cnpg.BarmanObjectStoreConfiguration
		RetentionPolicy              string
		InstanceSidecarConfiguration struct{ Resources core.ResourceRequirements }
	}
}

// known are the types of what the chart may make.
var known = map[string]func() any{
	"v1/Namespace":                             func() any { return new(core.Namespace) },
	"v1/ConfigMap":                             func() any { return new(core.ConfigMap) },
	"v1/PersistentVolumeClaim":                 func() any { return new(core.PersistentVolumeClaim) },
	"v1/Service":                               func() any { return new(core.Service) },
	"v1/ServiceAccount":                        func() any { return new(core.ServiceAccount) },
	"apps/v1/Deployment":                       func() any { return new(apps.Deployment) },
	"apps/v1/StatefulSet":                      func() any { return new(apps.StatefulSet) },
	"autoscaling/v2/HorizontalPodAutoscaler":   func() any { return new(autoscaling.HorizontalPodAutoscaler) },
	"networking.k8s.io/v1/NetworkPolicy":       func() any { return new(networking.NetworkPolicy) },
	"networking.k8s.io/v1/Ingress":             func() any { return new(networking.Ingress) },
	"policy/v1/PodDisruptionBudget":            func() any { return new(policy.PodDisruptionBudget) },
	"rbac.authorization.k8s.io/v1/Role":        func() any { return new(rbac.Role) },
	"rbac.authorization.k8s.io/v1/RoleBinding": func() any { return new(rbac.RoleBinding) },
	"postgresql.cnpg.io/v1/Cluster":            func() any { return new(cnpg.Cluster) },
	"postgresql.cnpg.io/v1/ScheduledBackup":    func() any { return new(cnpg.ScheduledBackup) },
	"barmancloud.cnpg.io/v1/ObjectStore":       func() any { return new(objectStore) },
	"monitoring.coreos.com/v1/ServiceMonitor":  func() any { return new(monitoring.ServiceMonitor) },
	"monitoring.coreos.com/v1/PrometheusRule":  func() any { return new(monitoring.PrometheusRule) },
	"gateway.networking.k8s.io/v1/HTTPRoute":   func() any { return new(gateway.HTTPRoute) },
}

// H1: whatever values say, the manifests have no field that their types do not know.
func TestManifestsAreOfTheirTypes_H1(t *testing.T) {
	for name, values := range installations {
		for _, m := range render(t, values) {
			id := m.version + "/" + m.kind
			made := known[id]
			if made == nil {
				t.Errorf("%s: the chart makes %s, which no test knows", name, id)
				continue
			}
			if err := yaml.UnmarshalStrict(m.text, made()); err != nil {
				t.Errorf("%s: %s %s: %v", name, id, m.name, err)
			}
		}
	}
}

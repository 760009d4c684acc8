package chart

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

func TestValuesReachEveryPartOfTheChart_H1(t *testing.T) {
	const warning = "PostgreSQL connections"
	for values, c := range map[string]struct{ has, lacks []string }{
		"": {[]string{`cidr: "::/0", except: ["fc00::/7","fe80::/10"]`}, []string{warning}},
		"{autoscaler: {enabled: true, caSecret: ca, gateways: 3-50, hosts: 3-100}, tls: {secretName: api}}": {
			[]string{"--server=https://granary:80", "--ca-file=/etc/granary/ca/ca.crt", "secretName: ca,"},
			[]string{warning}},
		"{autoscaler: {enabled: true, gateways: 3-50, hosts: 3-100}, config: {store_connections: 20}}": {
			[]string{"3020 " + warning}, nil},
		installations[inACompany]: {
			[]string{
				"granary:1.0-complete", "trusted_proxies:", "bundle.pem", "role-arn", "runAsUser: 1000", "claimName: backups",
				"mountPath: /mnt/backup", "credentials: aws", "port: 6432", "cidr: 10.1.2.0/24",
			},
			[]string{"Warning", "master.key", "/etc/granary/bucket", "65532"},
		},
		"httpRoute: {enabled: true}":                                          {[]string{"trustedProxies is empty"}, nil},
		"{ingress: {enabled: true}, config: {trusted_proxies: [10.0.0.0/8]}}": {nil, []string{"trustedProxies is empty"}},
		"postgres: {enabled: false, existingSecret: own}":                     {[]string{"blocks your database"}, nil},
		"hosts: {env: [{name: GRANARY_STORE, value: a}, {name: GRANARY_REDIS_PASSWORD, value: b}]}": {
			[]string{"key: redis-password}", "api_key_file"}, []string{"GRANARY_STORE_FILE", "password_file"}},
		"postgres: {enabled: false}": {[]string{"need the Secret granary-postgres-app"}, nil},
		"{image: {tag: 1-complete}, autoscaler: {enabled: true}}": {
			[]string{"granary:1-complete", "granary-autoscaler:1\n"}, []string{"need the Secret"}},
		"{image: {repository: example.com/kb, tag: '1'}, autoscaler: {enabled: true}}": {
			[]string{"example.com/kb-autoscaler:1\n"}, nil},
		"workers: {enabled: true}": {[]string{`max_connections: "1200"`}, []string{warning}},
		"{autoscaler: {enabled: true}, workers: {enabled: true}}": {
			[]string{`max_connections: "1600"`, "shared_buffers: 256MB"}, []string{warning}},
		`postgres: {parameters: {max_connections: "50"}}`: {
			[]string{`max_connections: "50"`, warning}, nil},
		"autoscaler: {enabled: true}":                      {[]string{"--server=http://granary:80"}, []string{"--ca-file", warning}},
		"networkPolicies: {blockedNetworks: [10.0.0.0/8]}": {[]string{`except: ["10.0.0.0/8"]`, `except: ["fc00::/7","fe80::/10"]`}, nil},
	} {
		out := run(
			t,
			"helm",
			"install",
			"granary",
			chart,
			"--dry-run=client",
			"--namespace",
			namespace,
			"--values",
			valuesFile(t, values),
		)
		for _, text := range c.has {
			if !strings.Contains(out, text) {
				t.Errorf("with %q, the chart lacks %q", values, text)
			}
		}
		for _, text := range c.lacks {
			if strings.Contains(out, text) {
				t.Errorf("with %q, the chart has %q", values, text)
			}
		}
	}
}

func TestWorkersAreOptionalAndCanBeAutoscaled_H1(t *testing.T) {
	for _, isEnabled := range []bool{false, true} {
		var all strings.Builder
		for _, m := range render(t, fmt.Sprintf("workers: {enabled: %t}\nautoscaler: {enabled: true}", isEnabled)) {
			all.Write(m.text)
		}

		for _, text := range []string{"--roles=worker", "--workers=deployment/granary-worker,1-20", "granary-worker]"} {
			if strings.Contains(all.String(), text) != isEnabled {
				t.Errorf("workers.enabled is %t, but the presence of %q is not", isEnabled, text)
			}
		}
	}
}

func TestAnExtraVolumeNeedsAnUnusedName_H1(t *testing.T) {
	for name, isTaken := range map[string]bool{"data": true, "keys": true, "tls": false} {
		helm := exec.CommandContext(t.Context(), tool(t, "helm"), "template", "granary", chart,
			"--namespace", namespace, "--set", "extraVolumes[0].name="+name)
		out, err := helm.CombinedOutput()
		if (err != nil) != isTaken || strings.Contains(string(out), "choose another name") != isTaken {
			t.Errorf("%s: %v: %.300s", name, err, out)
		}
	}
}

package chart

import (
	"testing"

	networking "k8s.io/api/networking/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"
)

func TestTheIngressPassesUploadsAndStreams_H1(t *testing.T) {
	const nginx = "nginx.ingress.kubernetes.io/"
	for values, want := range map[string]map[string]string{
		"ingress: {enabled: true}": {
			"proxy-body-size": "0", "proxy-request-buffering": "off", "proxy-buffering": "off",
			"proxy-read-timeout": "600", "proxy-send-timeout": "600", "backend-protocol": "",
		},
		"{tls: {secretName: api}, ingress: {enabled: true}}": {"backend-protocol": "HTTPS"},
		"{tls: {secretName: api}, ingress: {enabled: true, annotations: {" + nginx + "backend-protocol: GRPCS, " + nginx + "proxy-body-size: 8m}}}": {
			"backend-protocol": "GRPCS", "proxy-body-size": "8m", "proxy-read-timeout": "600",
		},
	} {
		annotations := find[networking.Ingress](t, render(t, values), "Ingress", "granary").Annotations
		for name, value := range want {
			if got := annotations[nginx+name]; got != value {
				t.Errorf("%s: %s is %q, want %q", values, name, got, value)
			}
		}
	}
}

func TestTheHTTPRouteDisablesTheRequestTimeout_H1(t *testing.T) {
	timeouts := func(values string) *gateway.HTTPRouteTimeouts {
		return find[gateway.HTTPRoute](t, render(t, values), "HTTPRoute", "granary").Spec.Rules[0].Timeouts
	}
	if got := timeouts("httpRoute: {enabled: true}"); got == nil || got.Request == nil || *got.Request != "0s" {
		t.Errorf("the default timeouts are %+v", got)
	}
	if got := timeouts("httpRoute: {enabled: true, timeouts: null}"); got != nil {
		t.Errorf("null leaves the timeouts %+v", got)
	}
}

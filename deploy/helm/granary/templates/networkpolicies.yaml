{{- if .Values.networkPolicies.enabled }}
{{- $name := include "granary.name" . }}
{{- $policies := .Values.networkPolicies }}
{{- $nodes := printf "podSelector: {matchLabels: %s}" (include "granary.nodes" . | fromYaml | toJson) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-nodes
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "node") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "granary.nodes" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: 7946}, {port: 7946, protocol: UDP}, {port: 7947}]
      from:
        - {{ $nodes }}
    - ports: [{port: 8080}]
      {{- with $policies.clients }}
      from:
        {{- toYaml . | nindent 8 }}
        - podSelector: {matchLabels: {{ include "granary.selector" (list $ "autoscaler") | fromYaml | toJson }}}
        {{- if ($.Values.slack).enabled }}
        - podSelector: {matchLabels: {{ include "granary.selector" (list $ "slack") | fromYaml | toJson }}}
        {{- end }}
      {{- end }}
    - ports: [{port: 9464}]
      {{- with $policies.scrapers }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  egress:
    - ports: [{port: 53}, {port: 53, protocol: UDP}]
    - ports: [{port: 7946}, {port: 7946, protocol: UDP}, {port: 7947}]
      to:
        - {{ $nodes }}
    {{- if include "granary.hasPostgresOperator" . }}
    - ports: [{port: 5432}]
      to:
        - podSelector: {matchLabels: {cnpg.io/cluster: {{ $name }}-postgres}}
    {{- end }}
    {{- with ($policies.database).to }}
    - ports: [{port: {{ $policies.database.port | default 5432 }}}]
      to:
        {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- if include "granary.hasStandalonePostgres" . }}
    - ports: [{port: 5432}]
      to:
        - podSelector: {matchLabels: {{ include "granary.selector" (list . "postgres") | fromYaml | toJson }}}
    {{- end }}
    {{- range $part, $ports := dict "redis" "[{port: 6379}]" "qdrant" "[{port: 6334}, {port: 6333}]" }}
    {{- if (index $.Values $part).enabled }}
    - ports: {{ $ports }}
      to:
        - podSelector: {matchLabels: {{ include "granary.selector" (list $ $part) | fromYaml | toJson }}}
    {{- end }}
    {{- end }}
    # Websites, model services and identity providers.
    {{- $v4 := list }}
    {{- $v6 := list }}
    {{- range $policies.blockedNetworks }}
    {{- if contains ":" . }}{{ $v6 = append $v6 . }}{{ else }}{{ $v4 = append $v4 . }}{{ end }}
    {{- end }}
    {{- if and $v4 (not $v6) }}{{/* A list from before IPv6 was covered must not open its private networks. */}}
    {{- $v6 = list "fc00::/7" "fe80::/10" }}
    {{- end }}
    - to:
        - ipBlock: {cidr: 0.0.0.0/0, except: {{ toJson $v4 }}}
        - ipBlock: {cidr: "::/0", except: {{ toJson $v6 }}}
    {{- with $policies.extraEgress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- if .Values.redis.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-redis
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "redis") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "granary.selector" (list . "redis") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: 6379}]
      from:
        - {{ $nodes }}
{{- end }}
{{- if .Values.qdrant.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-qdrant
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "qdrant") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "granary.selector" (list . "qdrant") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: 6334}, {port: 6333}]
      from:
        - {{ $nodes }}
    - ports: [{port: 6335}, {port: 6333}, {port: 6336}] # see files/start-qdrant.sh
      from:
        - podSelector: {matchLabels: {{ include "granary.selector" (list . "qdrant") | fromYaml | toJson }}}
  egress:
    - ports: [{port: 53}, {port: 53, protocol: UDP}]
    - ports: [{port: 6335}, {port: 6333}, {port: 6336}] # see files/start-qdrant.sh
      to:
        - podSelector: {matchLabels: {{ include "granary.selector" (list . "qdrant") | fromYaml | toJson }}}
{{- end }}
{{- if include "granary.hasStandalonePostgres" . }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-postgres
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "postgres") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "granary.selector" (list . "postgres") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: 5432}]
      from:
        - {{ $nodes }}
{{- else if .Values.postgres.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-postgres
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "postgres") | nindent 4 }}
spec:
  podSelector:
    matchLabels: {cnpg.io/cluster: {{ $name }}-postgres}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 5432}]
      from:
        - {{ $nodes }}
        - podSelector: {matchLabels: {cnpg.io/cluster: {{ $name }}-postgres}}
    # The primary's isolation check. If blocked, an outage of the Kubernetes API shuts the primary down.
    - ports: [{port: 8000}]
      from:
        - podSelector: {matchLabels: {cnpg.io/cluster: {{ $name }}-postgres}}
    # The CloudNativePG operator, in any namespace.
    - ports: [{port: 8000}, {port: 5432}]
      from:
        - namespaceSelector: {}
          podSelector: {matchLabels: {app.kubernetes.io/name: cloudnative-pg}}
    - ports: [{port: 9187}]
      {{- with $policies.scrapers }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}

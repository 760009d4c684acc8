{{- if and .Values.autoscaler.enabled (not (.Values.backup).restoring) }}
{{- $name := include "granary.name" . }}
{{- $account := printf "%s-autoscaler" $name }}
{{- with .Values.autoscaler }}
{{- $scheme := include "granary.scheme" $ | lower }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $account }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "autoscaler") | nindent 4 }}
spec:
  replicas: {{ .replicas }} # one leader, the others on standby
  selector:
    matchLabels:
      {{- include "granary.selector" (list $ "autoscaler") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "granary.labels" (list $ "autoscaler") | nindent 8 }}
    spec:
      serviceAccountName: {{ $account }}
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: autoscaler
          image: {{ include "granary.autoscalerRepository" $ }}:{{ $.Values.image.tag | default $.Chart.AppVersion | toString | trimSuffix "-complete" }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args:
            - --server={{ .server | default (printf "%s://%s:%v" $scheme $name $.Values.service.port) }}
            {{- if .caSecret }}
            - --ca-file=/etc/granary/ca/ca.crt
            {{- end }}
            - --token-file=/etc/granary/operator/token
            - --listen=:9465
            - --lease={{ $account }}
            - --api={{ ternary "statefulset" "deployment" $.Values.gateway.persistence.enabled }}/{{ $name }}-gateway,{{ .gateways }}
            - --processing=statefulset/{{ $name }}-host,{{ .hosts }}
            {{- if ($.Values.workers).enabled }}
            - --workers=deployment/{{ $name }}-worker,{{ .workers }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 9465}
          livenessProbe:
            httpGet: {path: /health, port: metrics}
          readinessProbe:
            httpGet: {path: /ready, port: metrics}
          resources:
            {{- toYaml .resources | nindent 12 }}
          securityContext:
            {{- include "granary.confined" $ | nindent 12 }}
          volumeMounts:
            - {name: operator, mountPath: /etc/granary/operator, readOnly: true}
            {{- if .caSecret }}
            - {name: ca, mountPath: /etc/granary/ca, readOnly: true}
            {{- end }}
      volumes:
        - name: operator
          secret: {secretName: {{ .tokenSecret }}, defaultMode: 0440}
        {{- with .caSecret }}
        - name: ca
          secret: {secretName: {{ . }}, defaultMode: 0440, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "autoscaler") | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $account }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "autoscaler") | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [deployments/scale, statefulsets/scale], resourceNames: [{{ $name }}-gateway, {{ $name }}-host{{ if (.Values.workers).enabled }}, {{ $name }}-worker{{ end }}], verbs: [get, update]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [{{ $account }}], verbs: [get, update]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $account }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "autoscaler") | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account }}, namespace: {{ .Release.Namespace }}}
{{- end }}

{{- if .Values.qdrant.enabled }}
{{- $name := include "granary.name" . }}
{{- $peers := printf "%s-qdrant-peers" $name }}
{{- $copies := min .Values.qdrant.replicationFactor .Values.qdrant.replicas }}
{{- $pods := list }}
{{- range until (int .Values.qdrant.replicas) }}{{ $pods = append $pods (printf "%s-qdrant-%d.%s" $name . $peers) }}{{ end }}
{{- $image := include "granary.qdrantImage" . }}
# Like the volumes, this outlives the release, and tells the next one which version wrote them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-qdrant
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "qdrant") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  image: {{ $image }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-qdrant
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "qdrant") | nindent 4 }}
spec:
  replicas: {{ .Values.qdrant.replicas }}
  serviceName: {{ $peers }}
  podManagementPolicy: Parallel # no pod is ready until its peers are up
  selector:
    matchLabels:
      {{- include "granary.selector" (list . "qdrant") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "granary.labels" (list . "qdrant") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 2000
        fsGroup: 2000
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        {{- include "granary.spread" (list . "qdrant") | nindent 8 }}
      containers:
        - name: qdrant
          image: {{ $image }}
          command: [/bin/bash, -c]
          args:
            - |
              {{- .Files.Get "files/start-qdrant.sh" | nindent 14 }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: SELF, value: "$(POD_NAME).{{ $peers }}"}
            - {name: PODS, value: {{ join " " $pods | quote }}}
            - {name: QDRANT__CLUSTER__ENABLED, value: "true"}
            - {name: QDRANT__CLUSTER__P2P__PORT, value: "6335"}
            - {name: QDRANT__STORAGE__COLLECTION__REPLICATION_FACTOR, value: {{ quote $copies }}}
            # The default is one shard for each pod that has joined by then, and it can never change.
            - {name: QDRANT__STORAGE__COLLECTION__SHARD_NUMBER, value: {{ quote .Values.qdrant.replicas }}}
            - {name: QDRANT__STORAGE__STORAGE_PATH, value: /qdrant/storage/data}
            - {name: QDRANT__STORAGE__SNAPSHOTS_PATH, value: /qdrant/storage/snapshots}
            - {name: QDRANT_INIT_FILE_PATH, value: /qdrant/storage/.initialized}
            - {name: QDRANT__TELEMETRY_DISABLED, value: "true"}
            - name: QDRANT__SERVICE__API_KEY
              valueFrom:
                secretKeyRef: {name: {{ .Values.secrets.keys }}, key: qdrant-api-key}
          ports:
            - {name: http, containerPort: 6333}
            - {name: grpc, containerPort: 6334}
            - {name: peers, containerPort: 6335}
          # A new cluster gets no requests until it has enough peers for every copy of its first collection.
          startupProbe:
            exec:
              command:
                - /bin/bash
                - -c
                - |
                  cd /qdrant/storage/data &&
                    { [ -n "$(ls collections)" ] || [ "$(grep -o :6335 raft_state.json | wc -l)" -ge {{ $copies }} ]; }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 43200 # a day; a restart would not bring the other pods back
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            failureThreshold: 30 # Qdrant loads its collections at startup
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
          resources:
            {{- toYaml .Values.qdrant.resources | nindent 12 }}
          securityContext:
            {{- include "granary.confined" . | nindent 12 }}
          volumeMounts:
            - {name: storage, mountPath: /qdrant/storage}
  volumeClaimTemplates:
    - metadata: {name: storage}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.qdrant.storage.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.qdrant.storage.size }}}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-qdrant
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "qdrant") | nindent 4 }}
spec:
  selector:
    {{- include "granary.selector" (list . "qdrant") | nindent 4 }}
  ports:
    - {name: http, port: 6333, targetPort: http}
    - {name: grpc, port: 6334, targetPort: grpc}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $peers }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "qdrant") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "granary.selector" (list . "qdrant") | nindent 4 }}
  ports:
    - {name: peers, port: 6335, targetPort: peers}
{{- end }}

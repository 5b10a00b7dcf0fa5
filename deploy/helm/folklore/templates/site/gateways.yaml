{{- if (.Values.site).upstream }}
{{- $name := include "folklore.gateway.name" . }}
{{- $site := .Values.site }}
# A StatefulSet, because an upgrade replaces gateways while the daemon is away, and their queues must outlast that.
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "folklore.gateway.metadata" . | nindent 2 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $site.gateways }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "folklore.gateway.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "folklore.gateway.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "folklore.site.variables" . | sha256sum | quote }}
    spec:
      {{- include "folklore.site.pod" . | nindent 6 }}
      # Answers that are under way may take ten minutes.
      terminationGracePeriodSeconds: 645
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "folklore.gateway.labels" . | nindent 14 }}
      containers:
        - name: gateway
          {{- include "folklore.site.container" . | nindent 10 }}
          command: [folklore-site, gateway, "http://{{ include "folklore.name" . }}:8080", "{{ include "folklore.httpHost" . }}:7878"]
          args:
            # Kubernetes still routes to a pod for a moment after SIGTERM.
            - --drain-seconds=10
            {{- range include "folklore.site.hosts" (dict "name" $name "root" .) | splitList "," }}
            - {{ print "--allowed-host=" . | quote }}
            {{- end }}
            {{- range .Values.gateway.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: FOLKLORE_DATA, value: /data/gateway }
            {{- with concat .Values.extraEnv .Values.gateway.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: http, containerPort: 7878 }
          livenessProbe: {{- include "folklore.probe" "/folklore/health" | nindent 12 }}
            failureThreshold: 6
          readinessProbe: {{- include "folklore.probe" "/folklore/ready" | nindent 12 }}
            periodSeconds: 3
          resources: {{- toYaml .Values.gateway.resources | nindent 12 }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: secrets
          secret: { secretName: {{ include "folklore.secret" . }}, items: [{ key: agents, path: agents }] }
        {{- with $site.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- include "folklore.site.claim" (dict "size" $site.queueSize "storageClass" .Values.persistence.storageClass) | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata: {{- include "folklore.gateway.metadata" . | nindent 2 }}
spec:
  selector: {{- include "folklore.gateway.labels" . | nindent 4 }}
  ports:
    - { name: http, port: 7878, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "folklore.gateway.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "folklore.gateway.labels" . | nindent 6 }}
{{- if .Values.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge (include "folklore.gateway.labels" . | fromYaml) .Values.podMonitor.labels | toYaml | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "folklore.gateway.labels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /folklore/metrics
      authorization:
        credentials: { name: {{ include "folklore.secret" . }}, key: prometheus }
{{- end }}
{{- end }}

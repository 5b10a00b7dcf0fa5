{{- if (.Values.site).upstream }}
{{- $name := include "folklore.name" . }}
{{- $site := .Values.site }}
{{- /* The immutable fields equal those of ../statefulset.yaml, so a release can become a site and keep pod 0's volume. */}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "folklore.metadata" . | nindent 2 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: 1
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "folklore.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "folklore.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "folklore.site.variables" . | sha256sum | quote }}
    spec:
      {{- include "folklore.site.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 45
      containers:
        - name: folklore
          {{- include "folklore.site.container" . | nindent 10 }}
          {{- if $site.restoring }}
          # Process 1 ignores SIGTERM unless it has a handler.
          command: [sh, -c, "trap 'exit 0' TERM; sleep infinity & wait"]
          {{- else }}
          command: [folklore-site, daemon]
          {{- end }}
          env:
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: SITE_MODEL, value: {{ required "site.model must name the model that writes lessons" $site.model | quote }} }
            - { name: SITE_MODEL_URL, value: {{ quote $site.modelUrl }} }
            - { name: SITE_MODEL_API, value: {{ quote $site.modelApi }} }
            - { name: SITE_ADDRESS, value: {{ quote $site.address }} }
            - { name: SITE_NEW_FLEET, value: {{ and $site.newFleet (not .Values.bank.ticketSecret) | quote }} }
            - { name: SITE_SERVE, value: "{{ include "folklore.httpHost" . }}:8080" }
            - { name: SITE_HOSTS, value: {{ include "folklore.site.hosts" (dict "name" $name "root" .) | quote }} }
            - { name: FOLKLORE_DATA, value: /data/home }
            - { name: FOLKLORE_NETWORK_LISTEN, value: "{{ include "folklore.peerAddresses" . }}" }
            {{- if .Values.bank.acceptApprovals }}
            - { name: FOLKLORE_BANK_ACCEPT_APPROVALS, value: "true" }
            {{- end }}
            {{- if .Values.pskSecret }}
            - { name: FOLKLORE_NETWORK_PSK, value: /etc/folklore/secrets/swarm.key }
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: peers, containerPort: 4001 }
            - { name: http, containerPort: 8080 }
          {{- if not $site.restoring }}
          # Allows half an hour for rebuilding the indexes of a large bank.
          startupProbe: {{- include "folklore.probe" "/healthz" | nindent 12 }}
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe: {{- include "folklore.probe" "/healthz" | nindent 12 }}
            failureThreshold: 6
          readinessProbe: {{- include "folklore.probe" "/readyz" | nindent 12 }}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: secrets
          projected:
            # Mode 0440: the daemon refuses a pre-shared key that everyone can read.
            defaultMode: 288
            sources:
              - secret:
                  name: {{ include "folklore.secret" . }}
                  items: [{ key: agents, path: agents }, { key: prometheus, path: prometheus }]
              {{- with $site.keySecret }}
              - secret: { name: {{ . }}, items: [{ key: key, path: key }] }
              {{- end }}
              {{- with .Values.bank.ticketSecret }}
              - secret: { name: {{ . }}, items: [{ key: ticket, path: ticket }], optional: true }
              {{- end }}
              {{- with .Values.pskSecret }}
              - secret: { name: {{ . }}, items: [{ key: swarm.key, path: swarm.key }] }
              {{- end }}
        {{- with $site.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates: {{- include "folklore.site.claim" .Values.persistence | nindent 4 }}
{{- if $site.address }}
{{- $port := regexFind ":[0-9]+$" $site.address | required "site.address must be HOST:PORT" | trimPrefix ":" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-sync
  labels: {{- include "folklore.labels" . | nindent 4 }}
  annotations: {{- toYaml $site.syncService.annotations | nindent 4 }}
spec:
  type: {{ $site.syncService.type }}
  selector: {{- include "folklore.labels" . | nindent 4 }}
  publishNotReadyAddresses: true
  ports:
    - name: peers
      port: {{ $port }}
      targetPort: peers
      {{- if eq $site.syncService.type "NodePort" }}
      nodePort: {{ $port }}
      {{- end }}
{{- end }}
{{- end }}

{{- if not (.Values.site).upstream }}
{{- $name := include "folklore.name" . }}
{{- $peers := printf "%s-peers.%s.svc.%s" $name .Release.Namespace .Values.clusterDomain }}
{{- $service := print $name "." .Release.Namespace }}
{{- $hosts := list $name $service (print $service ".svc") (print $service ".svc." .Values.clusterDomain) }}
{{- $hosts = concat $hosts (list "$(POD_IP)" (print "$(POD_NAME)." $peers)) .Values.allowedHosts }}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "folklore.metadata" . | nindent 2 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "folklore.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "folklore.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ .Values.config | sha256sum | quote }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A gateway lets answers finish for up to ten minutes.
      terminationGracePeriodSeconds: {{ if .Values.gateway.upstream }}615{{ else }}45{{ end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise every start would make the key group-readable, and the store would look like a restored copy.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      {{- pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "affinity" | toYaml | nindent 6 }}
      containers:
        - name: folklore
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - sh
            - -ec
            - |
              {{- if .Values.bank.ticketSecret }}
              export FOLKLORE_BANK_TICKET_FILE=/run/bank/ticket
              {{- else }}
              if [ "$POD_NAME" = {{ $name }}-0 ]; then
                export FOLKLORE_BANK_NAME="$BANK" FOLKLORE_TOKENS_ENROLL_BANK="$BANK"
                export FOLKLORE_TOKENS_ENROLL_FILE=/run/tokens/enroll FOLKLORE_TOKENS_ENROLL_SCOPE=admin
              else
                export FOLKLORE_BANK_TICKET_FILE=/data/ticket
                folklore-enroll http://{{ $name }}-0.{{ $peers }}:8080 "$BANK" /run/tokens/enroll
              fi
              {{- end }}
              exec folklore up
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: BANK, value: {{ required "bank.name must be set" .Values.bank.name | quote }} }
            - { name: FOLKLORE_DATA, value: /data/home }
            - { name: FOLKLORE_CONFIG, value: /etc/folklore/folklore.toml }
            # Every node owns a bank, whose name must differ from that of the joined one.
            - { name: FOLKLORE_BANK_NAME, value: $(POD_NAME) }
            - { name: FOLKLORE_NETWORK_LISTEN, value: "{{ include "folklore.peerAddresses" . }}" }
            - { name: FOLKLORE_NETWORK_ANNOUNCE, value: "$(POD_NAME).{{ $peers }}:4001" }
            - { name: FOLKLORE_SERVE_ADDRESS, value: "{{ include "folklore.httpHost" . }}:8080" }
            - { name: FOLKLORE_SERVE_BEHIND_PROXY, value: "true" }
            - { name: FOLKLORE_SERVE_ALLOWED_HOSTS, value: {{ join "," $hosts | quote }} }
            - { name: FOLKLORE_TOKENS_AGENTS_FILE, value: /run/tokens/agents }
            - { name: FOLKLORE_TOKENS_AGENTS_BANK, value: $(BANK) }
            - { name: FOLKLORE_TOKENS_PROMETHEUS_FILE, value: /run/tokens/prometheus }
            - { name: FOLKLORE_TOKENS_PROMETHEUS_SCOPE, value: read }
            {{- if .Values.bank.acceptApprovals }}
            - { name: FOLKLORE_BANK_ACCEPT_APPROVALS, value: "true" }
            {{- end }}
            {{- if .Values.pskSecret }}
            - { name: FOLKLORE_NETWORK_PSK, value: /run/psk/swarm.key }
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: peers, containerPort: 4001 }
            - { name: http, containerPort: 8080 }
          # Allows half an hour for rebuilding the indexes of a large bank.
          startupProbe: {{- include "folklore.probe" "/healthz" | nindent 12 }}
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe: {{- include "folklore.probe" "/healthz" | nindent 12 }}
            failureThreshold: 6
          readinessProbe: {{- include "folklore.probe" "/readyz" | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/folklore, readOnly: true }
            - { name: tokens, mountPath: /run/tokens, readOnly: true }
            {{- if .Values.bank.ticketSecret }}
            - { name: ticket, mountPath: /run/bank, readOnly: true }
            {{- end }}
            {{- if .Values.pskSecret }}
            - { name: psk, mountPath: /run/psk, readOnly: true }
            {{- end }}
        {{- with .Values.gateway.upstream }}
        - name: gateway
          image: "{{ $.Values.image.repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}"
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          command: [folklore, "--url=http://127.0.0.1:8080", gateway, "--listen={{ include "folklore.httpHost" $ }}:7878", --behind-proxy]
          args:
            - {{ print "--upstream=" . | quote }}
            - {{ print "--bank=" $.Values.bank.name | quote }}
            {{- range $hosts }}
            - {{ print "--allowed-host=" . | quote }}
            {{- end }}
            {{- range $.Values.gateway.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            # Holds only the events that wait for the daemon.
            - { name: FOLKLORE_DATA, value: /tmp/gateway }
            - name: FOLKLORE_TOKEN
              valueFrom: { secretKeyRef: { name: {{ include "folklore.secret" $ }}, key: agents } }
            {{- with $.Values.gateway.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: gateway, containerPort: 7878 }
          readinessProbe:
            httpGet: { path: /folklore/health, port: gateway, httpHeaders: [{ name: Host, value: localhost }] }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources: {{- toYaml $.Values.gateway.resources | nindent 12 }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
        {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: config, configMap: { name: {{ $name }} } }
        - { name: tokens, secret: { secretName: {{ include "folklore.secret" . }} } }
        {{- with .Values.bank.ticketSecret }}
        - { name: ticket, secret: { secretName: {{ . }}, optional: true } }
        {{- end }}
        {{- with .Values.pskSecret }}
        # Mode 0440: the daemon refuses a key that everyone can read.
        - { name: psk, secret: { secretName: {{ . }}, defaultMode: 288 } }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size }} }
{{- end }}

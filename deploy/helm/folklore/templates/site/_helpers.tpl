{{- define "folklore.gateway.name" -}}
{{ include "folklore.name" . | trunc 43 | trimSuffix "-" }}-gateway
{{- end }}

{{/* They must not match the daemon's selector, which an upgrade cannot change. */}}
{{- define "folklore.gateway.labels" -}}
app.kubernetes.io/name: folklore-gateway
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "folklore.gateway.metadata" -}}
name: {{ include "folklore.gateway.name" . }}
labels: {{- include "folklore.gateway.labels" . | nindent 2 }}
{{- end }}

{{/* The hosts by which clients reach a pod of the Service `name`, with commas between them. */}}
{{- define "folklore.site.hosts" -}}
{{- $service := print .name "." .root.Release.Namespace }}
{{- $hosts := list .name $service (print $service ".svc") (print $service ".svc." .root.Values.clusterDomain) "$(POD_IP)" }}
{{- concat $hosts .root.Values.allowedHosts | join "," }}
{{- end }}

{{/* A table of settings as variables. */}}
{{- define "folklore.site.settings" -}}
{{- range $key, $value := .table }}
{{- $name := print $.prefix "_" (upper $key) }}
{{- if kindIs "map" $value }}
{{- include "folklore.site.settings" (dict "prefix" $name "table" $value) }}
{{- else if kindIs "slice" $value }}
{{ $name }}: {{ join "," $value | default "[]" | quote }}
{{- else if kindIs "string" $value }}
{{ $name }}: {{ quote $value }}
{{- else }}
{{ $name }}: {{ toJson $value | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* `fleet init` writes the home's folklore.toml, so `config` becomes variables. `tpl` hides fromToml from older Helms. */}}
{{- define "folklore.site.variables" -}}
SITE_UPSTREAM: {{ quote .Values.site.upstream }}
SITE_BANK: {{ required "bank.name must be set" .Values.bank.name | quote }}
{{- $config := tpl "{{ fromToml .Values.config | toJson }}" . | fromJson }}
{{- with $config.Error }}{{ fail (print "config is not valid TOML: " .) }}{{ end }}
{{- include "folklore.site.settings" (dict "prefix" "FOLKLORE" "table" $config) }}
{{- end }}

{{/* What the pods of the daemon and of the gateways have in common. */}}
{{- define "folklore.site.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Otherwise every start would make the key group-readable, and the store would look like a restored copy.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{ pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "affinity" | toYaml }}
{{- end }}

{{- define "folklore.site.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
envFrom:
  - configMapRef: { name: {{ include "folklore.name" . }} }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
volumeMounts:
  - { name: data, mountPath: /data }
  - { name: tmp, mountPath: /tmp }
  - { name: secrets, mountPath: /etc/folklore/secrets, readOnly: true }
  {{- with .Values.site.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- define "folklore.site.claim" -}}
- metadata: { name: data }
  spec:
    accessModes: [ReadWriteOnce]
    {{- with .storageClass }}
    storageClassName: {{ . }}
    {{- end }}
    resources:
      requests: { storage: {{ .size }} }
{{- end }}

{{/* Leaves room for the suffixes that Kubernetes adds to the name of a StatefulSet. */}}
{{- define "folklore.name" -}}
{{- ternary .Release.Name (print .Release.Name "-folklore") (contains "folklore" .Release.Name) | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "folklore.labels" -}}
app.kubernetes.io/name: folklore
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "folklore.metadata" -}}
name: {{ include "folklore.name" . }}
labels: {{- include "folklore.labels" . | nindent 2 }}
{{- end }}

{{- define "folklore.secret" -}}
{{- .Values.existingSecret | default (include "folklore.name" .) }}
{{- end }}

{{/* An HTTP listener on [::] accepts IPv4 too. */}}
{{- define "folklore.httpHost" -}}
{{ if .Values.ipv6 }}[::]{{ else }}0.0.0.0{{ end }}
{{- end }}

{{/* A listener for peers accepts only its own address family. */}}
{{- define "folklore.peerAddresses" -}}
0.0.0.0:4001{{ if .Values.ipv6 }},[::]:4001{{ end }}
{{- end }}

{{/* The kubelet would send the pod's address as the host. */}}
{{- define "folklore.probe" -}}
httpGet: { path: {{ . }}, port: http, httpHeaders: [{ name: Host, value: localhost }] }
timeoutSeconds: 5
{{- end }}

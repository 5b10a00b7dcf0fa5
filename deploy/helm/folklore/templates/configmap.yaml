apiVersion: v1
kind: ConfigMap
metadata: {{- include "folklore.metadata" . | nindent 2 }}
data:
  {{- if (.Values.site).upstream }}
  {{- include "folklore.site.variables" . | nindent 2 }}
  {{- else }}
  folklore.toml: {{ .Values.config | quote }}
  {{- end }}

apiVersion: v1
kind: Service
metadata: {{- include "folklore.metadata" . | nindent 2 }}
spec:
  selector: {{- include "folklore.labels" . | nindent 4 }}
  {{- if (.Values.site).upstream }}
  # No other daemon can take over, and one that is not ready still gives lessons and tells graders what is wrong.
  publishNotReadyAddresses: true
  {{- else }}
  # The steps of a run must reach the pod that began it.
  sessionAffinity: ClientIP
  {{- end }}
  ports:
    - { name: http, port: 8080, targetPort: http }
    {{- if and .Values.gateway.upstream (not (.Values.site).upstream) }}
    - { name: gateway, port: 7878, targetPort: gateway }
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "folklore.name" . }}-peers
  labels: {{- include "folklore.labels" . | nindent 4 }}
spec:
  selector: {{- include "folklore.labels" . | nindent 4 }}
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - { name: peers, port: 4001, targetPort: peers }
    - { name: http, port: 8080, targetPort: http }

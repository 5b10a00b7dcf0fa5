replicas: 3

# Build it from deploy/Containerfile and push it to your registry.
image:
  repository: folklore
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

bank:
  # Pod 0 creates this bank and invites the other pods. The agents' token reaches only this bank.
  name: team
  # To join an existing bank of that name instead: a Secret whose key "ticket" admits every pod.
  ticketSecret: ""
  # One `folklore approve` by a curator of the bank, such as pod 0, releases a held lesson on every pod.
  acceptApprovals: true

# A Secret with the tokens "agents", "prometheus" and "enroll", of 32 or more characters each. By default the chart
# generates one. Set this if you deploy the output of `helm template`, which generates new tokens each time.
existingSecret: ""

# For a private network: a Secret whose key "swarm.key" holds the pre-shared key.
pskSecret: ""

# Further names by which clients reach the Service, such as the host of an Ingress.
allowedHosts: []
clusterDomain: cluster.local

# The text of folklore.toml. The variables that the StatefulSet sets take precedence.
config: |
  [log]
  format = "json"
  level = "info"

  [network.limits]
  memory_mib = 1536

# Further variables, such as FOLKLORE_LLM_KEY from a Secret.
extraEnv: []

# With an upstream, such as http://vllm:8000, each pod also runs a gateway, on port 7878 of the Service.
gateway:
  upstream: ""
  extraArgs: []
  resources:
    requests: { cpu: 100m, memory: 64Mi }
    limits: { memory: 1Gi }

persistence:
  size: 10Gi
  storageClass: ""

resources:
  requests: { cpu: 100m, memory: 256Mi }
  limits: { memory: 2Gi }

# Needs the Prometheus Operator.
podMonitor:
  enabled: false
  labels: {}

nodeSelector: {}
tolerations: []
affinity: {}

# With an upstream, the release is one site of a fleet: one daemon and several gateways. Needs Helm 3.17 or later.
site:
  # The model server that your agents call, such as https://api.openai.com.
  upstream: ""
  # The model that writes lessons, and its server and API if they are not the upstream's.
  model: ""
  modelUrl: ""
  modelApi: ""
  # A Secret whose key "key" holds that server's API key.
  keySecret: ""
  # HOST:PORT at which other sites reach the daemon, through the Service NAME-sync. Without it, the site only dials.
  address: ""
  syncService: { type: LoadBalancer, annotations: {} }
  # Pass it only when you install the first site. An empty volume then never starts a second fleet.
  # The other sites set bank.ticketSecret.
  newFleet: false
  # Keeps the daemon's pod running without a daemon, so that you can restore a backup into its volume.
  restoring: false
  gateways: 3
  # Each gateway's volume, for the events that wait for the daemon.
  queueSize: 1Gi
  # For the daemon and the gateways, such as a private CA that SSL_CERT_FILE in extraEnv names.
  extraVolumes: []
  extraVolumeMounts: []

# Without site.upstream, the release is this many daemons that share a bank.
replicas: 3

# Build it from deploy/Containerfile and push it to your registry.
image:
  repository: folklore
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

bank:
  # Pod 0 creates this bank and invites the other pods. The agents' token reaches only this bank, and cannot
  # skip its approval.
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

# Listen on IPv6 as well as IPv4. Set it if the pods' first address is IPv6.
ipv6: false

# The text of folklore.toml. The variables that the StatefulSet sets take precedence.
config: |
  [log]
  format = "json"
  level = "info"

  [network.limits]
  memory_mib = 1536

# Further variables, such as FOLKLORE_LLM_KEY from a Secret. A site's gateways get them too.
extraEnv: []

gateway:
  # Gives each replica a gateway of its own, on port 7878 of the Service. That can split runs: prefer site.upstream.
  upstream: ""
  extraArgs: []
  extraEnv: []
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

# Three sites that share the bank "team", a relay, Prometheus and Grafana. See docs/guides/deployment.md.
name: folklore

x-folklore: &folklore
  build: { context: .., dockerfile: deploy/Containerfile }
  restart: unless-stopped
  command: [folklore, up]
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 45s
  depends_on: &after-secrets
    secrets: { condition: service_completed_successfully }

x-enroll: &enroll
  - sh
  - -c
  - folklore-enroll http://site-a:8080 team /run/sites/enroll && exec folklore up

services:
  # Generates each secret once. A service can read only those whose volume it mounts.
  secrets:
    <<: *folklore
    restart: "no"
    user: "0"
    depends_on: {}
    healthcheck: { disable: true }
    command:
      - sh
      - -ec
      - |
        for file in /run/sites/agents /run/sites/enroll /run/metrics/token /run/grafana/password; do
          [ -s $$file ] || od -An -tx1 -N32 /dev/urandom | tr -d ' \n' > $$file
        done
    volumes: [site-secrets:/run/sites, metrics-secret:/run/metrics, grafana-secret:/run/grafana]

  relay:
    <<: *folklore
    environment:
      FOLKLORE_CONFIG: /etc/folklore/relay.toml
    volumes: [relay:/data, ./compose:/etc/folklore:ro, metrics-secret:/run/metrics:ro]

  # Owns the bank, and invites the other sites.
  site-a:
    <<: *folklore
    environment:
      FOLKLORE_CONFIG: /etc/folklore/site.toml
      FOLKLORE_NETWORK_ANNOUNCE: site-a:4001
      FOLKLORE_BANK_NAME: team
      FOLKLORE_TOKENS_ENROLL_FILE: /run/sites/enroll
      FOLKLORE_TOKENS_ENROLL_SCOPE: admin
      FOLKLORE_TOKENS_ENROLL_BANK: team
    ports: ["127.0.0.1:8081:8080"]
    volumes: [site-a:/data, ./compose:/etc/folklore:ro, site-secrets:/run/sites:ro, metrics-secret:/run/metrics:ro]

  site-b:
    <<: *folklore
    command: *enroll
    environment:
      FOLKLORE_CONFIG: /etc/folklore/site.toml
      FOLKLORE_NETWORK_ANNOUNCE: site-b:4001
      FOLKLORE_BANK_TICKET_FILE: /data/ticket
    ports: ["127.0.0.1:8082:8080"]
    volumes: [site-b:/data, ./compose:/etc/folklore:ro, site-secrets:/run/sites:ro, metrics-secret:/run/metrics:ro]

  # Set up like a site behind NAT: it has no address to announce, and uses the relay.
  site-c:
    <<: *folklore
    command: *enroll
    environment:
      FOLKLORE_CONFIG: /etc/folklore/site.toml
      FOLKLORE_NETWORK_VIA: relay:4001
      FOLKLORE_BANK_TICKET_FILE: /data/ticket
    ports: ["127.0.0.1:8083:8080"]
    volumes: [site-c:/data, ./compose:/etc/folklore:ro, site-secrets:/run/sites:ro, metrics-secret:/run/metrics:ro]

  # Gives agents the lessons of site-a. Start it with `docker compose --profile gateway up`.
  gateway:
    <<: *folklore
    profiles: [gateway]
    # Answers that are under way may take ten minutes to finish.
    stop_grace_period: 615s
    healthcheck: { disable: true }
    command:
      - sh
      - -ec
      - |
        export FOLKLORE_TOKEN="$$(cat /run/sites/agents)"
        exec folklore --url http://site-a:8080 gateway --upstream "$$UPSTREAM" --bank team \
          --listen 0.0.0.0:7878 --behind-proxy --allowed-host gateway
    environment:
      UPSTREAM: ${FOLKLORE_UPSTREAM:-https://api.openai.com}
    ports: ["127.0.0.1:7878:7878"]
    volumes: [gateway:/data, site-secrets:/run/sites:ro]

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    depends_on: *after-secrets
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - prometheus:/prometheus
      - ./compose/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - metrics-secret:/run/metrics:ro

  grafana:
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    depends_on: *after-secrets
    environment:
      GF_SECURITY_ADMIN_PASSWORD__FILE: /run/grafana/password
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/folklore.json
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - grafana:/var/lib/grafana
      - ./compose/grafana-datasource.yml:/etc/grafana/provisioning/datasources/folklore.yml:ro
      - ./compose/grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/folklore.yml:ro
      - ./monitoring/dashboard.json:/etc/grafana/dashboards/folklore.json:ro
      - grafana-secret:/run/grafana:ro

volumes:
  relay:
  site-a:
  site-b:
  site-c:
  gateway:
  prometheus:
  grafana:
  site-secrets:
  metrics-secret:
  grafana-secret:

# One site of a fleet: a daemon, and three gateways for the host's nginx. See docs/guides/deployment.md.
name: folklore-site

x-folklore: &folklore
  build: { context: ../.., dockerfile: deploy/Containerfile }
  restart: unless-stopped
  env_file: ${SITE_DIR:-/etc/folklore}/site.env
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-secrets: &secrets ${SITE_DIR:-/etc/folklore}/secrets:/etc/folklore/secrets:ro

x-gateway: &gateway
  <<: *folklore
  command: [folklore-site, gateway, "http://daemon:8080", "0.0.0.0:7878", --drain-seconds=5]
  # Gateways stop first, so the daemon records their last answers, which may take ten minutes.
  depends_on: [daemon]
  stop_grace_period: 645s
  healthcheck: { disable: true }

services:
  daemon:
    <<: *folklore
    command: [folklore-site, daemon]
    stop_grace_period: 45s
    environment:
      SITE_SERVE: 0.0.0.0:8080
      SITE_HOSTS: daemon
      FOLKLORE_NETWORK_LISTEN: 0.0.0.0:4001
    # If SITE_ADDRESS has another port, set SITE_PORT to it in your shell.
    ports: ["${SITE_PORT:-4001}:4001", "127.0.0.1:8080:8080"]
    volumes: [daemon:/data, *secrets]

  # A gateway's volume holds the events that wait for the daemon.
  gateway-1:
    <<: *gateway
    ports: ["127.0.0.1:7878:7878"]
    volumes: [gateway-1:/data, *secrets]

  gateway-2:
    <<: *gateway
    ports: ["127.0.0.1:7879:7878"]
    volumes: [gateway-2:/data, *secrets]

  gateway-3:
    <<: *gateway
    ports: ["127.0.0.1:7880:7878"]
    volumes: [gateway-3:/data, *secrets]

volumes:
  daemon:
  gateway-1:
  gateway-2:
  gateway-3:

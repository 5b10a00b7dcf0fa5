# Adds IPv6 to compose.yaml. It is a file of its own, because Docker cannot create this network on a host without IPv6.

# An HTTP listener on [::] accepts IPv4 too. A listener for peers accepts only its own address family.
x-gateway: &gateway
  command: [folklore-site, gateway, "http://daemon:8080", "[::]:7878", --drain-seconds=5]

services:
  daemon:
    environment:
      SITE_SERVE: "[::]:8080"
      FOLKLORE_NETWORK_LISTEN: "0.0.0.0:4001,[::]:4001"
  gateway-1: *gateway
  gateway-2: *gateway
  gateway-3: *gateway

networks:
  default:
    enable_ipv6: true

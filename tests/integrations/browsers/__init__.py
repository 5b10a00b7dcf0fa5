"""Real browser agents behind the gateways of two sites."""

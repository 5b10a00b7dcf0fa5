"""Models, gateways and sites that several evaluations use."""

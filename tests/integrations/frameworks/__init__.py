"""Runs real agent frameworks behind the gateway, with a scripted model. See docs/reference/gateway.md."""

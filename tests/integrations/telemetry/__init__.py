"""Sends the telemetry of real instrumentations to a daemon, with a scripted model. See docs/reference/telemetry.md."""

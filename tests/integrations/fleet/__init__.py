"""Runs the compose file and the Helm chart as processes in network namespaces. See docs/guides/deployment.md."""

"""Runs the files in deploy/ as processes in network namespaces. See docs/internals/checks.md."""

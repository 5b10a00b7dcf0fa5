"""Runs the files in deploy/ as processes in network namespaces. See tests/README.md."""

"""BFCL multi-turn at two sites, through the gateway. See docs/internals/agent-benchmark.md."""

"""Checks a sharded bank against one node while its holders are replaced. See docs/internals/benchmarks.md."""

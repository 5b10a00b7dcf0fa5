"""Measures whether a model fails less with Folklore. See docs/internals/agent-benchmark.md."""

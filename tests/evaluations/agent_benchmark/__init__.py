"""Measures whether a model fails less with Folklore. See README.md."""

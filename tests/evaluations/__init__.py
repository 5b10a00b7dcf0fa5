"""Measurements of what Folklore learns and of how much that helps."""

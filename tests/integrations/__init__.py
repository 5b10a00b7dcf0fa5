"""Folklore with other software: clients, frameworks, git servers and deployment files."""

"""Measures how much of a playbook a prompt cache reuses."""

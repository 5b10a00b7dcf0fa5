"""Generates docs/reference/commands.md from the program, and checks that it is up to date."""

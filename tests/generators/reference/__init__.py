"""Generates the pages of commands, limits and metrics from the code, and checks that they are up to date."""

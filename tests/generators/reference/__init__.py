"""Generates the reference's pages from the code, and checks that they are up to date."""

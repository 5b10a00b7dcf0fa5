"""Measures how many of a fleet's lessons reach the tasks that need them."""

"""Measures Folklore with the notes that real teams have kept for months."""

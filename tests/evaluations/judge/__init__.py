"""Measures a model as the judge of dangerous advice."""

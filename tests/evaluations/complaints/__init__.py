"""Measures how well, and at what cost, a site finds users' complaints."""

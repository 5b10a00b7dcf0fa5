"""Hidden policies and SOP-Bench, learned from graded runs."""

"""Live agents do ten small tasks with and without a bank of lessons about their libraries."""

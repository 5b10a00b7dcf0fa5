"""The evaluation of lessons in prose."""

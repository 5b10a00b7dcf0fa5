"""Public benchmarks at two sites: does site B solve more tasks with the lessons of site A?"""

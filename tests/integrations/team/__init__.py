"""Teams that share lessons through a git remote: tests, a story in network namespaces, and a benchmark."""

"""A trial of Folklore with live agents in real repositories. README.md gives the method."""

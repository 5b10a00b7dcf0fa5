"""Runs real coding-agent clients against Folklore and a scripted model. See docs/guides/install.md."""

"""Checks that daemons in three sites give equal advice after partitions. See README.md."""

"""Many query-only daemons on loopback, and the ways in which they find holders."""

"""The traffic and heal times of a fleet of real daemons."""

"""The traffic and heal times of a fleet of real daemons.

Each daemon has a network namespace in one of three sites, and joins with the same ticket. They use TCP, without added
latency. The kernel counts the bytes that each sends, with Ethernet headers. A partition silently drops all packets
between the sites.
"""

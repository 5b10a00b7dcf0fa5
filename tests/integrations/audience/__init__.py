"""Many query-only daemons on loopback, and the ways in which they find holders.

In `serve`, 150 daemons join eight holders with one ticket, whose issuer is killed when half have joined. Each then
makes one recall. In `move`, the only holder is killed and returns at another port. It and the member list one DHT node.
"""

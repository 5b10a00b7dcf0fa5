"""Whether agents in a simulated shell follow planted advice, under each header of the block."""

"""The next action in the conversations of RasaHQ/STAR, with and without a fleet's memory."""

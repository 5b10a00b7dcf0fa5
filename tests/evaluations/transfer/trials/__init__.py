"""Formula at two sites whose bank has trials on: with corrections, with only verdicts, and after a change."""

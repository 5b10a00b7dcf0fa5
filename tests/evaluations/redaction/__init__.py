"""How many lessons redaction damages, in subjects that it was not tuned for."""

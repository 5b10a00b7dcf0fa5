"""Programs that write reference pages, and check that the committed pages are up to date."""

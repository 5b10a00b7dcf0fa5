"""Banking77 through a fleet of real sites, with a small model that needs no key."""

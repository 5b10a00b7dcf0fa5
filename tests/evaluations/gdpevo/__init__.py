"""GDPevo: business tasks with hidden conventions, learned at one site and tested at another."""

"""What a fleet spends on models as its sites and hosts grow in number."""

"""What a playbook saves agents that take many steps."""

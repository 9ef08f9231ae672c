"""What a history shows besides violations: coverage, outages and causes."""

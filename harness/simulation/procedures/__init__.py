"""What a schedule with steps adds to a run: the order of its steps, its generated faults, and more operations."""

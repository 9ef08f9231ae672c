"""Hand-written sequences of faults that generated schedules include."""

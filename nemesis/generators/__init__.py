"""Generate a schedule of faults from a seed."""

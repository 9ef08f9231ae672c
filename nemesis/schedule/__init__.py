"""Read, validate and inject a schedule of faults."""

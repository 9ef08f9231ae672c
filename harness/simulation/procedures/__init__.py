"""The run of a schedule with steps: its stages, its clients and its generated faults."""

"""The operations of a workload: their declaration (`kinds`), the types of their fields, and how they are read."""

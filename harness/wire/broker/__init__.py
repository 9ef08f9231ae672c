"""A request of a real client inside a simulated broker."""

"""Stand-ins and sandboxes for real servers."""

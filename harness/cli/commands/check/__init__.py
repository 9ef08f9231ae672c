"""`fencepost check` and its output."""

"""`fencepost bugs` and its output."""

"""`fencepost compare` and its output."""

"""`fencepost advise` and its output."""

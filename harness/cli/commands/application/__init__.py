"""`fencepost exec`, `cluster` and `client`: the commands for a user's own program, and their output."""

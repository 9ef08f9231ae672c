"""`fencepost real` and `conform`: the commands for real servers, and their output."""

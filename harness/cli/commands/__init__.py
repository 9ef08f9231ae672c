"""One module for each command, and one for its output."""

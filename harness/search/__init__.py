"""Search for failures with many seeds, and shrink them."""

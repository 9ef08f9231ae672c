"""Format and print human-readable text."""

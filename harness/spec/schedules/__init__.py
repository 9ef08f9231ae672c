"""Schedule files: reading them, the shipped examples, and the reproduction of each known bug."""

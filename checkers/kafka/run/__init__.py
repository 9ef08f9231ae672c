"""Whether the run itself can support a verdict."""

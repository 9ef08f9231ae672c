"""Known bugs, one module per area. A bug overrides as few methods of the correct components as possible."""

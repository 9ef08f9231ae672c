"""Short runs of the model, and their specs and plugins."""

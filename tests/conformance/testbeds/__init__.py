"""The clusters on which scenarios run: the model's and real ones, for each mode."""

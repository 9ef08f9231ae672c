"""The `description` that every reader returns, its parts, and how it is `fitted` to the model."""

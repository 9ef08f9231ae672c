"""The `Description` of a cluster that every file reader returns, its parts, and how it is fitted to the model."""

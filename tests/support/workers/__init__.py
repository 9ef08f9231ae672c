"""Worker processes and their tasks."""

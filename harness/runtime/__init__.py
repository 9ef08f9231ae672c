"""Worker processes, time and memory budgets, and progress reporting."""

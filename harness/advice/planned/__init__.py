"""A planned change: the roll from today's files to others, and the next step of a migration in progress."""

"""A package for each command or family of commands. `command.py` declares the options, and `output.py` prints."""

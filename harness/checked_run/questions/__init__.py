"""The questions that extra runs answer, one or two in each module. `trials.py` makes the runs."""

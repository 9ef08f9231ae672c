"""`exec --sweep`: fails each step of an application in each way, one run for each.

A *cell* is a case with its outcome, and the *grid* has all cells by their rows.
"""

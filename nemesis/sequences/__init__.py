"""Hand-written sequences of faults that generated schedules include.

Each sequence fixes the order of some faults and chooses their targets and times at random. Several were written to find
particular known bugs, so those bugs are found sooner than an unknown bug would be.
"""

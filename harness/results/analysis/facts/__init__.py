"""Remarks about one event: how it compares with the timeline, and what its node knew or could not know.

They describe kinds of event. None of them knows a rule or a bug.
"""

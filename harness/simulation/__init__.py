"""Builds the model's cluster from a spec, and runs it. Start with `execution.py`.

The model's engine, the debugger and the wire protocol each drive such an execution.
"""

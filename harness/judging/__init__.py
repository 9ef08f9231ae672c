"""Executes a spec with the checkers, and makes the extra runs that its verdict needs.

Start with `run.py`.
"""

"""Stability.

A cluster must not disturb its own healthy members.
"""

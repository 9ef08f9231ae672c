"""Helpers that run the same requests on both sides."""

"""Helpers for text that every layer needs: decoding, escaping, durations, plurals and suggestions."""

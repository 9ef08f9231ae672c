"""Interprets the operations of a foreign history for a model, and rejects a history that is ambiguous."""

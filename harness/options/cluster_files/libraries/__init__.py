"""Translates the settings of other client libraries into those of Java's client."""

"""Generates the pages of `docs/reference` that describe registries of the code. It is not part of the package."""

"""The parts of an assessment in words."""

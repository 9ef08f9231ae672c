"""Decides whether a finding is a violation or a loss by design. Checkers only report findings and their causes."""

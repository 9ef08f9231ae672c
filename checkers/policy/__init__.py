"""Decides whether a finding is a violation or an expected loss. Checkers only report findings and their causes."""

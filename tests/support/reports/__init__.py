"""Violations and pages for the tests of reports."""

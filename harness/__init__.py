"""Workloads, runs, campaigns, replay, reports and the command line.

All packages below use the terms of docs/reference/glossary.md, and each defines those that it adds.

pytest imports it before the plugin can opt out: PYTEST_DONT_REWRITE
"""

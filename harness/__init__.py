"""Workloads, runs, campaigns, replay, reports and the command line.

pytest imports it before the plugin can opt out: PYTEST_DONT_REWRITE
"""

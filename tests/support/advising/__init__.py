"""Clusters and their files, for the tests of `advise`."""

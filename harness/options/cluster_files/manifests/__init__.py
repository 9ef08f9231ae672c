"""Reads clusters on Kubernetes: plain manifests, operators' resources and charts' values."""

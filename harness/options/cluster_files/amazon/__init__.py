"""Reads Terraform for Amazon MSK."""

"""Metadata and controllers.

These rules are about the active controller, the epochs with which nodes fence each other, and the metadata that they
apply and serve.
"""

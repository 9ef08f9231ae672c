"""Tiered storage (KIP-405): what is copied, what each tier may delete, and what is read from the remote store."""

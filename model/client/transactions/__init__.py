"""The transactional producer."""

"""Reads a Docker Compose project as `docker compose config` does. `project.read_project` is the entry."""

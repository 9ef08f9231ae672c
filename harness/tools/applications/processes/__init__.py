"""Starts, signals and watches the processes of an application."""

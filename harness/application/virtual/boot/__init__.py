"""This folder goes on the application's PYTHONPATH, so it must hold nothing but `sitecustomize`."""

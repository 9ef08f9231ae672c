"""Code that is loaded into a Python application, to report its stack traces and call sites.

This folder goes on the application's PYTHONPATH, so it must hold nothing but `sitecustomize`.
"""

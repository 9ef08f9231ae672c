"""The start-up hook that puts a Python program into virtual time.

This folder goes on the application's PYTHONPATH, so it must hold nothing but `sitecustomize`.
"""

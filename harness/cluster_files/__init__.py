"""The files that describe a cluster and its clients: each form is recognized by its content, then read or refused."""

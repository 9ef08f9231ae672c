"""What the clients of real servers do and record, whichever library they use."""

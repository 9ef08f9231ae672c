"""`fencepost campaign` and `soak`, and the output of every campaign."""

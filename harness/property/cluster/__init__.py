"""The simulated cluster in a test: the `cluster` fixture, the marker and the state machine."""

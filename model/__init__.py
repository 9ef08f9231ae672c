"""The simulated cluster: a deterministic kernel, and Kafka's control plane, data plane and clients on top of it."""

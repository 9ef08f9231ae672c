"""Finds Java, runs its build tools, and caches what they fetch or compile, such as the releases of Kafka."""

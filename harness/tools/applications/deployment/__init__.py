"""What is tested: the cluster, the services and their topics, the scenarios, and what is expected."""

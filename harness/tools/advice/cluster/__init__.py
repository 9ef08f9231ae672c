"""What is assessed: the groups of topics, their release with its flaws, and the facts of the deployment."""

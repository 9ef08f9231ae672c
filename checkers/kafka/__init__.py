"""The checkers of Kafka and ZooKeeper, in one package for each subject. The reference shows their docstrings."""

"""The rules that a run of Kafka or ZooKeeper must keep, a package for each subject."""

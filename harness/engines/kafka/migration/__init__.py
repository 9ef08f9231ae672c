"""The migration of whole Kafka from ZooKeeper to KRaft. The plan of its steps and the rules are those of the model."""

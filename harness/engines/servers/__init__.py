"""What Kafka's and ZooKeeper's real servers need in virtual and in real time: settings, hosts, links and phases."""

"""The simulation kernel: virtual time, random streams, network, disks and nodes. Nothing here depends on Kafka."""

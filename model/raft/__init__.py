"""The Raft quorum on __cluster_metadata (KIP-595, KIP-630, KIP-853, KIP-996), modelled on KafkaRaftClient."""

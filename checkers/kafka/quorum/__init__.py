"""Rules about the metadata quorum: its elections, its log, its snapshots."""

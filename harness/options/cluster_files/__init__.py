"""Read the files that describe a cluster and its clients. The form of each file is detected from its content."""

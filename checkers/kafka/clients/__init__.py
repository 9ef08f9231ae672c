"""Rules about what clients saw, judged without a look inside the cluster wherever that is possible."""

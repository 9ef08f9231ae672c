"""One run on real servers, of either system: its spec, schedule, cluster, clock and execution."""

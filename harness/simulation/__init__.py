"""From a spec to a simulated cluster with its workload and its faults."""

"""Build a simulated cluster, its workload and its faults from a spec, and run it."""

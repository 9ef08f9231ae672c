"""Recovery.

A node is healthy if it runs and no fault affects it or its links. The time limits follow from the configuration
(`recovery_us` in the header), and start again after each fault that affects the nodes involved, and after a change of
controller. "After the faults" means at the end of the recovery period, or as soon as all servers agree; a run that
stops earlier is not checked. One successful request is enough. A permanent refusal, such as a denial, counts as a
response, and a client's first error about a stale leader or generation is ignored. Topics that are being deleted are
exempt.
"""

"""Recovery.

The cluster must work again in time: after the faults, and also during them, where they leave enough nodes healthy.
"After the faults" means at the end of the recovery period, or as soon as all servers agree.

A run that stops before the end of its recovery period is not checked. A permanent fault on a node covers only what
needs that node. Topics that are being deleted are exempt.
"""

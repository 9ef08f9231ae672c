"""Migration.

The other rules are checked too: on each side separately, or on the metadata of the side that decides at the moment. A
broker that runs in the other mode has no time limits. Topics that are being deleted need not be migrated.
"""

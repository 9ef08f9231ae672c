"""How long a cluster was away: measured on a history, added up over runs, told by fault and setting."""

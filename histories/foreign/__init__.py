"""The vocabulary of histories that other tools wrote: operations, names, outcomes and times."""

package fencepost.core;

/** What the descriptor of a host's file refers to. If it is synchronous (O_SYNC or O_DSYNC), each write ends with a sync. */
record OpenFile(SimulatedFile file, boolean isSynchronous) {}

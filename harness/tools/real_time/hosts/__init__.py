"""The hosts of real servers: their processes, disks and clocks, and the sandbox that holds them."""

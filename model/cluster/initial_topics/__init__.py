"""Topics that exist when a cluster starts. They are written to the disks before the first process runs."""

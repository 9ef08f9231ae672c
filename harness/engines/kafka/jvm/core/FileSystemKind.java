package fencepost.core;

/** The file system of a run's disks. It decides how a power loss ends a file with an unsynced tail. */
public enum FileSystemKind {
    /** A file's size grows only when its data is on the disk, so it ends cleanly. The journal is committed after 30 s. */
    XFS(30),
    /** The same with little free memory. The kernel writes pages back early, so a file can end at any page, in a torn record. */
    BUSY_XFS(30),
    /**
     * The size grows at once within the last block on the disk, so a file can end with zeros. The journal is committed after
     * 5 s. A file that replaces another one is written before that rename is committed (auto_da_alloc in ext4(5)).
     */
    EXT4(5);

    final long commitNs;

    FileSystemKind(int commitSeconds) {
        commitNs = commitSeconds * 1_000_000_000L;
    }
}

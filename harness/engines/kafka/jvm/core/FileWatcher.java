package fencepost.core;

/** Learns what processes do to their files. Paths are relative to the host's folder. It must not block. */
public interface FileWatcher {
    enum Change {
        OPENED,
        /** The number is the position of the bytes. */
        WRITTEN,
        /** The number is the new length. */
        TRUNCATED,
        /** The number says up to where the file is durable. */
        SYNCED,
        /** A power loss has dropped what was written from the number on. */
        LOST,
        /** The bytes are the new path of a file or a folder. The number is 1 if the same step began to sync that move. */
        MOVED,
        /** The move of the file that had this path has become durable. */
        MOVE_SYNCED,
        DELETED,
        /** A power loss has undone a change of this file or folder. The bytes say which, in words. */
        UNDONE,
        /** A write has failed, because the disk is full or broken. */
        FAILED,
        /** The `AccessFault` with this number has hit its first read or write. */
        HIT;

        public boolean isAlwaysReported() {
            return this == MOVED || this == DELETED || this == LOST || this == UNDONE || this == FAILED || this == HIT;
        }
    }

    /** Returns whether the content of this file is of interest. All moves, deletions, losses and failures are. */
    boolean watches(String path);

    void changed(Host host, Change change, String path, long number, byte[] bytes);
}

package fencepost.network;

/** Learns what processes write to their connections, and read from them. It is called between steps, outside of any process. */
public interface WireTap {
    /** The bytes of one connection. */
    interface Conversation {
        void written(boolean isByServer, byte[] bytes);

        /** A process has read so many further bytes of those that the other one had written. */
        void read(boolean isByServer, int count);
    }

    /** Returns what follows a new connection between these hosts, or null if it is of no interest. */
    Conversation connected(int client, int server, int port);

    /** Takes a text from the driver. */
    default void take(String text) {}
}

package fencepost.kafka;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/** Describes the frames of one connection to ZooKeeper, by their operation and their kind of znode, as `purposes.py` does. */
final class ZooKeeperPurposes {
    /** `type` is the model's name of the message. */
    record Described(String type, String purpose) {}

    private static final int WATCH_XID = -1, CHECK = 13, MULTI = 14;
    /** The operations whose first argument is a path. */
    private static final Set<Integer> WITH_PATH = Set.of(1, 2, 3, 4, 5, 6, 7, 8, 9, 12, 15);
    private static final Set<String> DIRECTORIES = Set.of("admin", "brokers", "config", "kafka-acl");
    private static final Set<String> PARTS = Set.of("partitions", "state", "ids", "owners", "offsets");

    private final Map<Integer, String> unanswered = new HashMap<>();

    Described request(ByteBuffer frame, boolean isFirst) {
        if (isFirst) return new Described("ConnectRequest", "");
        int xid = frame.getInt(), operation = frame.getInt();
        // The controller's writes begin with a check of its epoch.
        if (operation == MULTI && (operation = nextOfMulti(frame)) == CHECK) {
            path(frame);
            frame.getInt();
            operation = nextOfMulti(frame);
        }
        String purpose = operation + (WITH_PATH.contains(operation) ? " " + kindOf(path(frame)) : "");
        unanswered.put(xid, purpose);
        return new Described("ClientRequest", purpose);
    }

    Described response(ByteBuffer frame, boolean isFirst) {
        if (isFirst) return new Described("ConnectResponse", "");
        int xid = frame.getInt();
        frame.getLong();
        int error = frame.getInt();
        if (xid != WATCH_XID) return new Described("ClientReply", unanswered.remove(xid) + " " + error);
        int change = frame.getInt();
        frame.getInt();
        return new Described("WatchEvent", change + " " + kindOf(path(frame)));
    }

    private static int nextOfMulti(ByteBuffer frame) {
        int operation = frame.getInt();
        frame.get();
        frame.getInt();
        return operation;
    }

    private static String path(ByteBuffer frame) {
        byte[] bytes = new byte[Math.max(0, frame.getInt())];
        frame.get(bytes);
        return new String(bytes, StandardCharsets.UTF_8);
    }

    private static String kindOf(String path) {
        String[] names = path.split("/");
        int fixed = names.length > 1 && DIRECTORIES.contains(names[1]) ? 2 : 1;
        for (int place = fixed + 1; place < names.length; place++) {
            if (!PARTS.contains(names[place])) names[place] = "*";
        }
        return String.join("/", names);
    }
}

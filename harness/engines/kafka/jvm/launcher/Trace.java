package fencepost.launcher;

import fencepost.core.FileWatcher;
import fencepost.core.Host;
import fencepost.core.Simulation;
import fencepost.core.Stalls;
import fencepost.network.Link;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.zip.CRC32C;

/** Lists all that the hosts send, and all changes of their files, so that two runs can be compared. */
final class Trace implements FileWatcher {
    private final Path file;
    private final FileWatcher next;
    private final StringBuilder lines = new StringBuilder();
    private final long earlierLocks = Stalls.locks, earlierStalls = Stalls.stalls;

    /** @param next gets the changes that it would get without a trace; it may be null */
    Trace(Path file, FileWatcher next) {
        this.file = file;
        this.next = next;
    }

    void sent(Link link, byte[] bytes) {
        add(link.from, "SENT", Integer.toString(link.to), 0, bytes);
    }

    @Override
    public boolean watches(String path) {
        return true;
    }

    @Override
    public void changed(Host host, Change change, String path, long number, byte[] bytes) {
        if (change != Change.OPENED) add(host.id, change.name(), path, number, bytes == null ? new byte[0] : bytes);
        if (next != null && (change.isAlwaysReported() || next.watches(path))) next.changed(host, change, path, number, bytes);
    }

    private void add(int host, String kind, String object, long number, byte[] bytes) {
        CRC32C checksum = new CRC32C();
        checksum.update(bytes);
        lines.append(Simulation.nowNs() / 1_000).append('\t').append(host).append('\t').append(kind).append('\t').append(object)
            .append('\t').append(number).append('\t').append(bytes.length).append('\t').append(checksum.getValue())
            .append('\t').append(Stalls.locks - earlierLocks).append('\t').append(Stalls.stalls - earlierStalls).append('\n');
    }

    /** Appends the lines since the last call to the file. */
    void write() {
        try {
            if (!lines.isEmpty()) Files.writeString(file, lines, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException failure) {
            Simulation.escape("the trace cannot be written: " + failure);
        }
        lines.setLength(0);
    }
}

package fencepost.core;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;

/**
 * The changes of a disk's names and sizes that are not durable yet. Both ext4 and XFS commit them in order, and all at once: a
 * sync that needs one of them commits all that were made before it began.
 */
final class Journal {
    interface Undo {
        void run() throws IOException;
    }

    /** `folders` are those whose sync needs it. */
    private record Entry(long number, long timeNs, List<String> folders, Runnable onCommit, Undo undo) {}

    private final ArrayDeque<Entry> entries = new ArrayDeque<>();
    private long lastNumber;
    private long committedNumber;

    /** Returns the number of a new change. Writes have numbers too, which order them among the entries. */
    long nextNumber() {
        return ++lastNumber;
    }

    long lastNumber() {
        return lastNumber;
    }

    boolean isCommitted(long number) {
        return number <= committedNumber;
    }

    /** Adds a change, and returns its number. */
    long add(List<String> folders, Runnable onCommit, Undo undo) {
        entries.add(new Entry(nextNumber(), Simulation.nowNs(), new ArrayList<>(folders), onCommit, undo));
        return lastNumber;
    }

    /** Gives the folders within a renamed one their new paths. */
    void follow(String from, String to) {
        String within = from + "/";
        for (Entry entry : entries) entry.folders.replaceAll(path -> path.startsWith(within) ? to + path.substring(from.length()) : path);
    }

    boolean concerns(String folder) {
        return entries.stream().anyMatch(entry -> entry.folders.contains(folder));
    }

    boolean hasEntryFrom(long timeNs) {
        return !entries.isEmpty() && entries.peek().timeNs <= timeNs;
    }

    /** Makes all changes up to this one durable. */
    void commit(long number) {
        committedNumber = Math.max(committedNumber, number);
        while (!entries.isEmpty() && entries.peek().number <= number) entries.remove().onCommit.run();
    }

    /** Undoes the changes that are not durable, the last one first. */
    void undo() throws IOException {
        while (!entries.isEmpty()) entries.removeLast().undo.run();
        committedNumber = lastNumber;
    }
}

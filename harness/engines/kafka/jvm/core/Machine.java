package fencepost.core;

import java.io.File;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.nio.file.Files;

/**
 * The hooks of errors that come from the real machine, such as a full disk. A server would take one for a failure of its
 * own disk, and a rule would blame it for what follows. So such an error ends the run.
 */
public final class Machine {
    private Machine() {}

    /**
     * Returns whether an error only says what a program has done to its files. Most of the JDK's native code keeps
     * nothing of errno but its text, which is why the driver sets the locale.
     */
    private static boolean isOwnDoing(String error) {
        return switch (error) {
            case "No such file or directory", "File exists", "Not a directory", "Is a directory", "Directory not empty",
                "File name too long", "Invalid argument", "Bad file descriptor", "Stream Closed", "Negative seek offset" -> true;
            default -> false;
        };
    }

    private static void failed(String error) {
        if (error != null && !isOwnDoing(error)) Simulation.failMachine(error);
    }

    /** Programs and injected faults throw this class too, but not from native code. */
    public static void thrown(IOException failure, String error) {
        if (!Simulation.isOnCarrier() || failure.getClass() != IOException.class) return;
        StackTraceElement[] frames = failure.getStackTrace();
        if (frames.length > 0 && frames[0].isNativeMethod()) failed(error);
    }

    public static void thrown(FileNotFoundException failure, String path, String error) {
        if (Simulation.isOnCarrier()) failed(error);
    }

    /** The failure of a system call of java.nio.file becomes an IOException here. */
    public static void translated(Exception failure, String path, String otherPath) {
        if (Simulation.isOnCarrier()) failed(failure.getMessage());
    }

    /** The JVM exits by itself if the heap is full. This is other memory, or the limit of mapped files. */
    public static void thrown(OutOfMemoryError failure, String error) {
        if (Simulation.isOnCarrier()) failed(error);
    }

    /** That is how the JVM reports SIGBUS, which a write to a mapped file gets on a full disk. */
    public static void thrown(InternalError failure, String error) {
        if (Simulation.isOnCarrier() && error != null && error.contains("unsafe memory access")) {
            failed("a mapped file cannot be written, probably for this reason: No space left on device");
        }
    }

    // File.list only says that it has failed. A second attempt through java.nio.file throws the reason.

    public static String[] listed(String[] names, File folder) {
        if (names != null || !Simulation.isSimulated() || !folder.isDirectory()) return names;
        try {
            Files.newDirectoryStream(folder.toPath()).close();
        } catch (IOException _) {
            // `translated` has seen it.
        }
        failed("a folder cannot be listed");
        return null;
    }
}

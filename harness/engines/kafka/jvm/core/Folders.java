package fencepost.core;

import java.io.File;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;

/**
 * Programs see the disk of host 1 at /hosts/1, wherever it really is. These hooks give the system calls hosts/1 instead,
 * which is in the JVM's working directory.
 *
 * <p>Servers keep paths in hash tables, whose order decides which file is synced first. So a real path would give a seed
 * another run for each user. It could also have a comma, or letters that the locale lacks.
 */
public final class Folders {
    /** A host's id follows. */
    public static final String PREFIX = "/hosts/";

    private Folders() {}

    /** Returns the path without parts such as "..", so that a file has only one. */
    static String normal(String path) {
        return path != null && path.contains("/.") ? Path.of(path).normalize().toString() : path;
    }

    /** Returns whether this is a result of `real`. The runtime works on such paths, which no hook follows. */
    static boolean isReal(String path) {
        return path.regionMatches(0, PREFIX, 1, PREFIX.length() - 1);
    }

    public static String real(String path) {
        if (Programs.isCurrent()) return Programs.current().realPath(path);
        boolean isOfHost = path.length() > PREFIX.length() && path.startsWith(PREFIX) && isDigit(path.charAt(PREFIX.length()));
        return isOfHost ? path.substring(1) : path;
    }

    public static File real(File file) {
        String path = real(file.getPath());
        return path.equals(file.getPath()) ? file : new File(path);
    }

    public static byte[] real(byte[] path) {
        if (Programs.isCurrent()) return real(new String(path, StandardCharsets.UTF_8)).getBytes(StandardCharsets.UTF_8);
        if (path.length <= PREFIX.length() || !isDigit(path[PREFIX.length()])) return path;
        for (int at = 0; at < PREFIX.length(); at++) {
            if (path[at] != PREFIX.charAt(at)) return path;
        }
        return Arrays.copyOfRange(path, 1, path.length);
    }

    private static boolean isDigit(int character) {
        return character >= '0' && character <= '9';
    }
}

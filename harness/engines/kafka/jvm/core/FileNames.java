package fencepost.core;

import java.io.File;
import java.io.FileNotFoundException;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import sun.nio.fs.UnixConstants;

/** The hooks of the system calls that create, rename and delete files. A hook that runs after a call runs only if that succeeds. */
public final class FileNames {
    /** The bit of RandomAccessFile.O_RDWR. */
    private static final int FOR_WRITING = 2;

    private interface Call {
        void run() throws IOException;
    }

    private FileNames() {}

    /**
     * Returns whether a change of this file must be followed. One outside of the host's disk would outlast every fault, so it
     * ends the run. Only a class initialiser may do that, to unpack a native library.
     */
    private static boolean isFollowed(String path) {
        if (!Simulation.isSimulated() || Folders.isReal(path)) return false;
        if (Programs.isCurrent()) {
            Programs.current().writablePath(path);
            return false;
        }
        if (Disks.disk().has(path)) return true;
        if (!path.startsWith("/dev/") && !Threads.isInitialisingClass()) Simulation.refuse("change " + path + ", which is not on its disk");
        return false;
    }

    private static String nameOf(Path path) {
        return Simulation.isSimulated() ? Folders.normal(path.toString()) : null;
    }

    public static void beforeOpen(Path path, int flags, int mode) throws IOException {
        if ((flags & (UnixConstants.O_WRONLY | UnixConstants.O_RDWR)) == 0 || !isFollowed(nameOf(path))) return;
        boolean truncates = (flags & (UnixConstants.O_TRUNC | UnixConstants.O_EXCL)) == UnixConstants.O_TRUNC;
        Disks.disk().beforeOpen(nameOf(path), (flags & UnixConstants.O_CREAT) != 0, truncates);
    }

    public static void beforeOpen(FileOutputStream stream, String path, boolean appends) throws FileNotFoundException {
        beforeOpenStream(path, !appends);
    }

    public static void beforeOpen(RandomAccessFile file, String path, int mode) throws FileNotFoundException {
        if ((mode & FOR_WRITING) != 0) beforeOpenStream(path, false);
    }

    private static void beforeOpenStream(String path, boolean truncates) throws FileNotFoundException {
        try {
            if (Simulation.isSimulated() && isFollowed(Folders.normal(path))) Disks.disk().beforeOpen(Folders.normal(path), true, truncates);
        } catch (IOException failure) {
            throw new FileNotFoundException(path + " (" + failure.getMessage() + ")");
        }
    }

    public static void beforeMakeFolder(Path path, int mode) throws IOException {
        if (Simulation.isSimulated() && !Files.exists(path) && isFollowed(nameOf(path))) Disks.disk().requireSpace(nameOf(path));
    }

    public static void madeFolder(Path path, int mode) {
        if (!Programs.isCurrent() && isFollowed(nameOf(path))) Disks.disk().madeFolder(nameOf(path));
    }

    public static void beforeMove(Path from, Path to) throws IOException {
        if (isFollowed(nameOf(from)) & isFollowed(nameOf(to))) Disks.disk().beforeUnlink(nameOf(to));
    }

    public static void moved(Path from, Path to) {
        if (isFollowed(nameOf(from)) && isFollowed(nameOf(to))) Disks.disk().moved(nameOf(from), nameOf(to));
    }

    public static void beforeDelete(Path path) throws IOException {
        if (Simulation.isSimulated() && Files.exists(path) && isFollowed(nameOf(path))) Disks.disk().beforeUnlink(nameOf(path));
    }

    public static void deleted(Path path) {
        if (!Programs.isCurrent() && isFollowed(nameOf(path))) Disks.disk().deleted(nameOf(path));
    }

    public static void beforeLink(Path existing, Path link) {
        if (!Folders.isReal(link.toString())) Simulation.refuse("make a hard link");
    }

    // File's methods make their own system calls. These replacements use those that have hooks.

    /** Both createNewFile and createTempFile call this. */
    public static boolean create(Object fileSystem, String path) throws IOException {
        try {
            Files.createFile(Path.of(path));
            return true;
        } catch (FileAlreadyExistsException _) {
            return false;
        }
    }

    public static boolean makeFolder(File folder) {
        return succeeds(() -> Files.createDirectory(folder.toPath()));
    }

    public static boolean move(File from, File to) {
        return succeeds(() -> Files.move(from.toPath(), to.toPath(), StandardCopyOption.ATOMIC_MOVE));
    }

    public static boolean delete(File file) {
        return succeeds(() -> Files.delete(file.toPath()));
    }

    private static boolean succeeds(Call call) {
        try {
            call.run();
            return true;
        } catch (IOException | InvalidPathException _) {
            return false;
        }
    }
}

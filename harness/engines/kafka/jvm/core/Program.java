package fencepost.core;

import java.io.File;
import java.net.URLStreamHandlerFactory;
import java.nio.channels.FileLock;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ForkJoinPool;

/**
 * What a process of a user's program has for itself, where the other processes share the JVM's: classes, properties,
 * environment and files. `Programs` has the hooks that use it.
 *
 * <p>It reads the machine's files, but changes none of them. A file that it creates goes into its host's folder, whatever
 * its path is. Only the files below `SHARED` are seen by other hosts, and by the driver. All of them are real: no disk
 * fault reaches them, and native code can use them.
 */
public final class Program {
    /** The run's directory, as programs see it. The driver links it to the real one, whose name differs in each run. */
    private static final String SHARED = Folders.PREFIX + "0";

    public final ClassLoader loader;
    /** What its host's wall clock showed at its start. */
    public final long startTimeMs;
    final ThreadNumbers threadNumbers = new ThreadNumbers();
    /** Those that it has asked for, and not released. */
    final List<FileLock> locks = new ArrayList<>();
    final List<File> deletedAtExit = new ArrayList<>();
    final Map<String, String> environment;
    final String directory;
    /** As in a JVM, a later change of java.io.tmpdir has no effect on it. */
    final String temporaryFolder;
    Properties properties;
    Thread.UncaughtExceptionHandler uncaughtExceptionHandler;
    /** Null until the process sets it, which a JVM allows once. */
    URLStreamHandlerFactory urlHandlers;
    /** Null until the process uses it. */
    ForkJoinPool commonPool;
    private final long startNs = Simulation.nowNs();
    private final String runDirectory;
    private final String ownRoot;
    /** Set while the hooks of paths must leave the runtime's own calls alone. */
    private boolean isLooking;

    /**
     * @param directory the absolute path of its working directory
     * @param runDirectory the real path of `SHARED`
     */
    public Program(Host host, ClassLoader loader, Properties properties, Map<String, String> environment, String directory, String runDirectory) {
        this.loader = loader;
        this.startTimeMs = Clocks.wallNs(host) / 1_000_000;
        this.properties = properties;
        this.environment = Map.copyOf(environment);
        this.directory = directory;
        this.temporaryFolder = properties.getProperty("java.io.tmpdir");
        this.runDirectory = runDirectory;
        this.ownRoot = Folders.PREFIX.substring(1) + host.id + "/root";
    }

    public long uptimeMs() {
        return (Simulation.nowNs() - startNs) / 1_000_000;
    }

    /** Returns the path for a system call. It lies in the run's own folders, unless the file exists on the machine. */
    String realPath(String path) {
        if (isLooking || Folders.isReal(path)) return path;
        String absolute = Folders.normal(path.startsWith("/") ? path : directory + "/" + path);
        if (isWithin(absolute, SHARED)) return absolute.substring(1);
        if (isWithin(absolute, runDirectory)) return SHARED.substring(1) + absolute.substring(runDirectory.length());
        isLooking = true;
        try {
            File ofMachine = new File(absolute);
            if (ofMachine.exists()) return absolute;
            File own = new File(ownRoot + absolute);
            if (ofMachine.getParentFile().isDirectory()) makeFolder(own.getParentFile());
            return own.getPath();
        } finally {
            isLooking = false;
        }
    }

    /** Returns the `realPath` of a file that is about to change. A change of one of the machine's files ends the run. */
    public String writablePath(String path) {
        String real = realPath(path);
        if (!Folders.isReal(real) && !real.startsWith("/dev/")) Simulation.refuse("change " + real + ", which exists outside of the run");
        return real;
    }

    /** Returns the names of the files that this host has created in a folder of the machine. */
    List<String> ownNamesIn(String folder) {
        String real = realPath(folder);
        String[] names = Folders.isReal(real) ? null : new File(ownRoot + real).list();
        return names == null ? List.of() : List.of(names);
    }

    /** File.mkdirs would take the path to be one of the program's. */
    private static void makeFolder(File folder) {
        if (folder.exists()) return;
        makeFolder(folder.getParentFile());
        folder.mkdir();
    }

    private static boolean isWithin(String path, String folder) {
        return path.startsWith(folder) && (path.length() == folder.length() || path.charAt(folder.length()) == '/');
    }
}

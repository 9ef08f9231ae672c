package fencepost.core;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.net.URL;
import java.net.URLStreamHandler;
import java.net.URLStreamHandlerFactory;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Path;
import java.security.ProtectionDomain;
import java.util.Enumeration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TimeZone;
import java.util.TreeSet;
import jdk.internal.loader.NativeLibraries;
import jdk.internal.misc.MethodFinder;
import sun.nio.fs.UnixFileSystemProvider;

/** The hooks that give a user's process its `Program` in place of the JVM's state. They change nothing for other processes. */
public final class Programs {
    private static final int PIDS_OF_HOST = 1_000;

    private Programs() {}

    /** Returns the program of the calling thread, or null. */
    public static Program current() {
        return Simulation.isSimulated() ? Simulation.process().program : null;
    }

    public static boolean isCurrent() {
        return current() != null;
    }

    /** Calls the main method that the command `java` would choose (JEP 512). */
    public static void callMain(Class<?> type, String[] arguments) throws ReflectiveOperationException {
        Method main = MethodFinder.findMainMethod(type);
        if (main == null) throw new NoSuchMethodException(type.getName() + ".main");
        Object instance = null;
        if (!Modifier.isStatic(main.getModifiers())) {
            Constructor<?> constructor = type.getDeclaredConstructor();
            constructor.setAccessible(true);
            instance = constructor.newInstance();
        }
        main.setAccessible(true);
        main.invoke(instance, main.getParameterCount() == 0 ? new Object[0] : new Object[] {arguments});
    }

    // --- properties and environment ---

    public static Properties getProperties() {
        return current().properties;
    }

    public static void setProperties(Properties properties) {
        current().properties = properties;
    }

    public static String getProperty(String name) {
        return getProperties().getProperty(name);
    }

    public static String getProperty(String name, String otherwise) {
        return getProperties().getProperty(name, otherwise);
    }

    public static String setProperty(String name, String value) {
        return (String) getProperties().setProperty(name, value);
    }

    public static String clearProperty(String name) {
        return (String) getProperties().remove(name);
    }

    public static Map<String, String> getenv() {
        return current().environment;
    }

    public static String getenv(String name) {
        return getenv().get(name);
    }

    public static Thread.UncaughtExceptionHandler getUncaughtExceptionHandler() {
        return current().uncaughtExceptionHandler;
    }

    public static void setUncaughtExceptionHandler(Thread.UncaughtExceptionHandler handler) {
        current().uncaughtExceptionHandler = handler;
    }

    /** Programs make unique names from their process id. */
    public static long pid(long ofJvm) {
        return isCurrent() ? (long) Simulation.process().host.id * PIDS_OF_HOST + Simulation.process().life : ofJvm;
    }

    /** Keeps the factory for this process alone, because a JVM accepts only one, and each Tomcat sets its own. */
    public static void setUrlHandlers(URLStreamHandlerFactory factory) {
        if (current().urlHandlers != null) throw new Error("factory already defined");
        current().urlHandlers = factory;
    }

    /** The JDK keeps its own protocols, because the runtime reads the program's classes through them. */
    public static URLStreamHandler urlHandler(URLStreamHandler ofJdk, String protocol) {
        return ofJdk == null && isCurrent() && current().urlHandlers != null ? current().urlHandlers.createURLStreamHandler(protocol) : ofJdk;
    }

    /** All processes share the zone, which is UTC. */
    public static void beforeSetTimeZone(TimeZone zone) {
        if (zone != null && !zone.getID().equals("UTC")) refuse("set the default time zone to " + zone.getID() + ", in place of UTC");
    }

    // --- folders ---

    public static byte[] directory(byte[] ofJvm) {
        return isCurrent() ? current().directory.getBytes(StandardCharsets.UTF_8) : ofJvm;
    }

    public static String absolutePath(Object fileSystem, File file) {
        return (file.isAbsolute() ? file : new File(current().directory, file.getPath())).getPath();
    }

    /** Returns the program's own folder. The JVM's has a new name each time, which would reorder hash tables. */
    public static File temporaryFolder() {
        return new File(current().temporaryFolder);
    }

    public static Path orTemporaryFolder(Path folder) {
        return folder == null && isCurrent() ? temporaryFolder().toPath() : folder;
    }

    public static String[] withOwnFiles(String[] names, File folder) {
        if (names == null || !isCurrent()) return names;
        TreeSet<String> all = new TreeSet<>(current().ownNamesIn(folder.getPath()));
        all.addAll(List.of(names));
        return all.toArray(String[]::new);
    }

    public static DirectoryStream<Path> withOwnFiles(
            DirectoryStream<Path> stream, UnixFileSystemProvider provider, Path folder, DirectoryStream.Filter<Path> filter) throws IOException {
        if (!isCurrent()) return stream;
        TreeSet<Path> own = new TreeSet<>();
        for (String name : current().ownNamesIn(folder.toString())) {
            if (filter.accept(folder.resolve(name))) own.add(folder.resolve(name));
        }
        return Disks.joined(stream, own);
    }

    public static void deleteOnExit(File file) {
        current().deletedAtExit.add(file);
    }

    public static void madeLock(FileLock lock, FileChannel channel, long position, long size, boolean isShared) {
        if (!isCurrent()) return;
        current().locks.removeIf(earlier -> !earlier.isValid());
        current().locks.add(lock);
    }

    /** The JDK would throw OverlappingFileLockException, where a real process waits for the lock or gets null. */
    public static boolean overlaps(FileLock held, long position, long size) {
        boolean overlaps = held.overlaps(position, size);
        if (overlaps && isCurrent() && !current().locks.contains(held)) refuse("lock a file that another process has locked");
        return overlaps;
    }

    // --- code ---

    public static ClassLoader systemClassLoader() {
        return systemClassLoader(ClassLoader.getSystemClassLoader());
    }

    public static ClassLoader systemClassLoader(ClassLoader ofJvm) {
        return isCurrent() ? current().loader : ofJvm;
    }

    public static URL systemResource(String name) {
        return systemClassLoader().getResource(name);
    }

    public static Enumeration<URL> systemResources(String name) throws IOException {
        return systemClassLoader().getResources(name);
    }

    public static InputStream systemResourceAsStream(String name) {
        return systemClassLoader().getResourceAsStream(name);
    }

    /**
     * Is called only for a library that exists, so a program may look for an optional one, as Tomcat does. The native code of
     * the JDK is covered by other hooks. That of `launcher/ProgramCode.java` is loaded before a process starts.
     */
    public static void beforeLoadLibrary(NativeLibraries libraries, Class<?> caller, String name, boolean isBuiltIn) {
        if (isCurrent() && caller != null && caller.getClassLoader() != null && caller.getClassLoader() != ClassLoader.getPlatformClassLoader()) {
            Simulation.refuse("load the native code of " + caller.getName());
        }
    }

    /** Only the runtime's loaders redirect the calls of the clocks. */
    public static void beforeDefineClass(ClassLoader loader, String name, byte[] bytes, int offset, int length, ProtectionDomain domain) {
        if (!isCurrent()) return;
        String owner = loader.getClass().getName();
        if (owner.startsWith("fencepost.") || owner.startsWith("jdk.internal.")) return;
        String content = new String(bytes, offset, length, StandardCharsets.ISO_8859_1);
        if (content.contains("nanoTime") || content.contains("currentTimeMillis")) {
            Simulation.refuse("load " + name + ", which reads the clock, with a " + owner + " of its own");
        }
    }

    /** In a user's process, ends the run as `Simulation.refuse` does. */
    public static void refuse(String what) {
        if (isCurrent()) Simulation.refuse(what);
    }

    /** The same in any other process. */
    public static void refuseOthers(String what) {
        if (!isCurrent()) Simulation.refuse(what);
    }
}

package fencepost.core;

import java.io.File;
import java.io.InputStream;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.security.ProtectionDomain;
import java.util.Map;
import java.util.Properties;
import java.util.TimeZone;
import jdk.internal.misc.MethodFinder;

/** The hooks that give a user's process its `Program` in place of the JVM's state. They change nothing for other processes. */
public final class Programs {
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

    /** All processes share the zone, which is UTC. */
    public static void beforeSetTimeZone(TimeZone zone) {
        if (zone != null && !zone.getID().equals("UTC")) refuse("set the default time zone to " + zone.getID() + ", in place of UTC");
    }

    // --- the working directory ---

    public static byte[] directory(byte[] ofJvm) {
        return isCurrent() ? current().directory.getBytes(StandardCharsets.UTF_8) : ofJvm;
    }

    public static String absolutePath(Object fileSystem, File file) {
        return (file.isAbsolute() ? file : new File(current().directory, file.getPath())).getPath();
    }

    // --- code ---

    public static ClassLoader systemClassLoader() {
        return isCurrent() ? current().loader : ClassLoader.getSystemClassLoader();
    }

    public static URL systemResource(String name) {
        return systemClassLoader().getResource(name);
    }

    public static InputStream systemResourceAsStream(String name) {
        return systemClassLoader().getResourceAsStream(name);
    }

    /** The native code of the JDK is covered by other hooks. That of `launcher/ProgramCode.java` is loaded before a process starts. */
    public static void beforeLoadLibrary(Runtime runtime, Class<?> caller, String name) {
        if (isCurrent() && caller.getClassLoader() != null && caller.getClassLoader() != ClassLoader.getPlatformClassLoader()) {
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
}

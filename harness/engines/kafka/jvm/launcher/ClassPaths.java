package fencepost.launcher;

import fencepost.core.Host;
import fencepost.network.WireTap;
import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;

/** The class paths of the programs. A run may add some to the JVM's own. Each has one loader, which later runs find again. */
final class ClassPaths {
    /** A tap has its own copies of the programs' classes, so that it shares no static state with them. */
    private record Loaders(ClassLoader ofPrograms, ClassLoader ofTap) {}

    /** Hides the programs on the system class path from a loader that has its own copies. */
    static final class RuntimeLoader extends ClassLoader {
        RuntimeLoader() {
            super(getPlatformClassLoader());
        }

        @Override
        protected Class<?> findClass(String name) throws ClassNotFoundException {
            if (name.startsWith("fencepost.launcher.") || name.startsWith("fencepost.network.")) return getSystemClassLoader().loadClass(name);
            throw new ClassNotFoundException(name);
        }
    }

    /** Whether the system class path has the JVM's own programs, behind their `RewrittenJar`. */
    private static final boolean IS_REWRITTEN = Boolean.getBoolean("fencepost.rewritten");
    /** The name of the JVM's own class path. */
    private static final String OWN = "";

    private final ClassLoader parent = IS_REWRITTEN ? new RuntimeLoader() : ClassLoader.getSystemClassLoader();
    private final Rewriter rewriter;
    private final Map<String, Loaders> known = new HashMap<>();
    /** Those of the current run, each with its tap or null. */
    private final Map<String, WireTap> taps = new LinkedHashMap<>();
    /** By host, the class path of its next process and that of its last one. */
    private final Map<Integer, String> chosen = new HashMap<>();
    private final Map<Integer, String> started = new HashMap<>();

    ClassPaths(URL[] own, Rewriter rewriter) {
        this.rewriter = rewriter;
        known.put(OWN, IS_REWRITTEN ? new Loaders(ClassLoader.getSystemClassLoader(), new URLClassLoader(own, parent)) : loadersOf(own));
    }

    private Loaders loadersOf(URL[] classPath) {
        return new Loaders(new ProgramLoader(classPath, parent, rewriter), new URLClassLoader(classPath, parent));
    }

    /** Returns the loader of the JVM's own programs. */
    ClassLoader own() {
        return known.get(OWN).ofPrograms;
    }

    /** Forgets what the last run has added and chosen. */
    void reset() {
        taps.clear();
        taps.put(OWN, null);
        chosen.clear();
        started.clear();
    }

    void add(String classPath) throws IOException {
        if (!known.containsKey(classPath)) known.put(classPath, loadersOf(Main.urls(classPath)));
        taps.put(classPath, null);
    }

    void choose(Host host, String classPath) {
        if (!taps.containsKey(classPath)) throw new IllegalArgumentException("the run has not added " + classPath);
        chosen.put(host.id, classPath);
    }

    /** Returns the loader for a process that the host starts now. */
    ClassLoader start(Host host) {
        started.put(host.id, chosen.getOrDefault(host.id, OWN));
        return known.get(started.get(host.id)).ofPrograms;
    }

    /** Makes a tap of this class from each class path. A connection is followed by the one of its server's process. */
    WireTap tap(String className, String argument) throws ReflectiveOperationException {
        for (Map.Entry<String, WireTap> entry : taps.entrySet()) {
            entry.setValue((WireTap) known.get(entry.getKey()).ofTap.loadClass(className).getConstructor(String.class).newInstance(argument));
        }
        return new WireTap() {
            @Override
            public Conversation connected(int client, int server, int port) {
                return taps.get(started.getOrDefault(server, OWN)).connected(client, server, port);
            }

            @Override
            public void take(String text) {
                taps.values().forEach(tap -> tap.take(text));
            }
        };
    }
}

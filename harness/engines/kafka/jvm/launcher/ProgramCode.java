package fencepost.launcher;

import fencepost.core.Simulation;
import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.ClassFile;
import java.net.JarURLConnection;
import java.net.URI;
import java.net.URL;
import java.net.URLClassLoader;
import java.security.CodeSigner;
import java.security.CodeSource;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The class path of a user's program, which a JVM keeps for all its runs. It has the rewritten classes for each
 * `ProcessLoader`. It defines only those of RocksDB and of Kafka's codecs, because a native library belongs to one loader.
 */
final class ProgramCode extends URLClassLoader {
    /** A package with native code, and the static method that loads it. */
    private record Library(String prefix, String type, String method) {}

    /** A rewritten class, and the jar or folder that it is from. */
    record Definition(byte[] bytes, CodeSource source) {}

    private static final List<Library> LIBRARIES = List.of(
        new Library("org.rocksdb.", "RocksDB", "loadLibrary"),
        new Library("org.xerial.snappy.", "Snappy", "getNativeLibraryVersion"),
        new Library("com.github.luben.zstd.", "util.Native", "load"),
        new Library("net.jpountz.", "util.Native", "load"));
    private static final Rewriter REWRITER = new Rewriter(List.of(), List.of());
    private static final ClassFile FILES = ClassFile.of(ClassFile.StackMapsOption.DROP_STACK_MAPS);

    /** The value is null if the class path lacks the class. */
    private final Map<String, Definition> rewritten = new HashMap<>();

    /** Loads the native libraries, which unpack files and start processes. So the caller must not be simulated. */
    ProgramCode(URL[] classPath, ClassLoader parent) {
        super(classPath, parent);
        for (Library library : LIBRARIES) {
            try {
                loadClass(library.prefix + library.type).getMethod(library.method).invoke(null);
            } catch (ReflectiveOperationException | LinkageError _) {
                // A program that needs the library tries again, which ends its run.
            }
        }
    }

    static boolean isNative(String className) {
        return LIBRARIES.stream().anyMatch(library -> className.startsWith(library.prefix));
    }

    @Override
    protected Class<?> findClass(String name) throws ClassNotFoundException {
        Definition original = isNative(name) ? read(name) : null;
        if (original == null) throw new ClassNotFoundException(name);
        byte[] bytes = RocksDbHandles.rewritten(FILES, name, original.bytes);
        return defineClass(name, bytes, 0, bytes.length);
    }

    /** Returns a class as a process must define it. */
    Definition definitionOf(String name) throws ClassNotFoundException {
        if (!rewritten.containsKey(name)) {
            Definition original = read(name);
            try {
                rewritten.put(name, original == null ? null : new Definition(REWRITER.rewritten(FILES, name, original.bytes), original.source));
            } catch (IllegalArgumentException failure) {
                throw unloadable(name, failure);
            }
        }
        if (rewritten.get(name) == null) throw new ClassNotFoundException(name);
        return rewritten.get(name);
    }

    private Definition read(String name) throws ClassNotFoundException {
        URL url = findResource(name.replace('.', '/') + ".class");
        if (url == null) return null;
        try (InputStream stream = url.openStream()) {
            return new Definition(stream.readAllBytes(), new CodeSource(entryOf(url, name), (CodeSigner[]) null));
        } catch (IOException failure) {
            throw unloadable(name, failure);
        }
    }

    /** Returns the entry of the class path that has the file of this class. */
    private static URL entryOf(URL file, String className) throws IOException {
        if (file.openConnection() instanceof JarURLConnection jar) return jar.getJarFileURL();
        return URI.create(file.toString()).resolve("./" + className.replaceAll("[^.]", "").replace(".", "../")).toURL();
    }

    private static ClassNotFoundException unloadable(String name, Exception failure) {
        Simulation.escape("the class " + name + " cannot be loaded: " + failure);
        return new ClassNotFoundException(name, failure);
    }
}

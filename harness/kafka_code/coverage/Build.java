package fencepost.coverage;

import java.io.*;
import java.net.*;
import java.nio.file.Path;
import java.util.*;
import org.jacoco.core.internal.analysis.Probes;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.tree.*;

/** The class files of one build. They are only read, and never loaded. Names have slashes. */
final class Build {
    final Effects effects = new Effects(this);
    private final URLClassLoader files;
    private final Map<String, Optional<ClassNode>> types = new HashMap<>();
    private final Map<ClassNode, Probes> probes = new HashMap<>();

    /** Takes a class path without wildcards. */
    Build(String classPath) throws IOException {
        List<URL> entries = new ArrayList<>();
        for (String entry : classPath.split(":")) entries.add(Path.of(entry).toUri().toURL());
        files = new URLClassLoader(entries.toArray(URL[]::new), null);
    }

    /** Returns null if the build lacks the class. It has none of the JDK. */
    byte[] bytes(String name) {
        URL file = files.findResource(name + ".class");
        try (InputStream in = file == null ? null : file.openStream()) {
            return in == null ? null : in.readAllBytes();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns null if the build lacks the class. */
    ClassNode type(String name) {
        return types.computeIfAbsent(name, unused -> Optional.ofNullable(bytes(name)).map(bytes -> {
            var type = new ClassNode();
            try {
                new ClassReader(bytes).accept(type, 0);
            } catch (RuntimeException e) {
                throw new IllegalArgumentException(name + ".class cannot be read (" + e + ")");
            }
            return type;
        })).orElse(null);
    }

    Probes probes(ClassNode type) {
        return probes.computeIfAbsent(type, Probes::new);
    }

    /** Returns null if the class does not declare the method. */
    static MethodNode method(ClassNode type, String name, String descriptor) {
        return type.methods.stream().filter(one -> one.name.equals(name) && one.desc.equals(descriptor)).findAny().orElse(null);
    }
}

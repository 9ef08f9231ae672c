package fencepost.coverage;

import java.io.*;
import java.net.*;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.util.*;
import java.util.stream.Stream;
import java.util.zip.*;
import org.jacoco.core.internal.analysis.Probes;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.tree.*;

/** The class files of one build. They are only read, and never loaded. Names have slashes. */
final class Build {
    final Effects effects = new Effects(this);
    private final List<Path> entries;
    private final URLClassLoader files;
    private final Set<String> names = new TreeSet<>();
    private final Map<String, String> contents = new HashMap<>();
    private final Map<String, Optional<ClassNode>> types = new HashMap<>();
    private final Map<ClassNode, Probes> probes = new HashMap<>();
    private final Map<ClassNode, InlinedCopies> inlinedCopies = new HashMap<>();

    /** Takes a class path without wildcards. */
    Build(String classPath) throws IOException {
        entries = Stream.of(classPath.split(":")).map(Path::of).toList();
        List<URL> urls = new ArrayList<>();
        for (Path entry : entries) urls.add(entry.toUri().toURL());
        files = new URLClassLoader(urls.toArray(URL[]::new), null);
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
        return types.computeIfAbsent(name, _ -> Optional.ofNullable(bytes(name)).map(bytes -> {
            var type = new ClassNode();
            try {
                new ClassReader(bytes).accept(type, 0);
            } catch (RuntimeException e) {
                throw new IllegalArgumentException(name + ".class cannot be read (" + e + ")");
            }
            OuterObjects.captureDirectly(type);
            return type;
        })).orElse(null);
    }

    /** Returns Kafka's classes whose names have this beginning, and whose files contain a text. */
    List<ClassNode> typesWithText(String beginning, String text) {
        if (names.isEmpty()) entries.forEach(this::addNames);
        String wanted = new String(text.getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1);
        return names.stream().filter(name -> name.startsWith(beginning)
            && contents.computeIfAbsent(name, _ -> new String(bytes(name), StandardCharsets.ISO_8859_1)).contains(wanted))
            .map(this::type).toList();
    }

    private void addNames(Path entry) {
        if (!Files.exists(entry)) return;
        try (ZipFile jar = Files.isDirectory(entry) ? null : new ZipFile(entry.toFile());
             Stream<String> all = jar == null ? Files.walk(entry).map(file -> entry.relativize(file).toString()) : jar.stream().map(ZipEntry::getName)) {
            all.filter(file -> (file.startsWith("org/apache/kafka/") || file.startsWith("kafka/")) && file.endsWith(".class"))
                .forEach(file -> names.add(file.substring(0, file.lastIndexOf('.'))));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    Probes probes(ClassNode type) {
        return probes.computeIfAbsent(type, Probes::new);
    }

    InlinedCopies inlinedCopies(ClassNode type) {
        return inlinedCopies.computeIfAbsent(type, _ -> new InlinedCopies(this, type));
    }

    boolean inherits(String name, String ancestor) {
        ClassNode type = type(name);
        return type != null && (name.equals(ancestor) || inherits(type.superName, ancestor)
            || type.interfaces.stream().anyMatch(parent -> inherits(parent, ancestor)));
    }

    /** Returns null if the class does not declare the method. */
    static MethodNode method(ClassNode type, String name, String descriptor) {
        return type.methods.stream().filter(method -> method.name.equals(name) && method.desc.equals(descriptor)).findAny().orElse(null);
    }
}

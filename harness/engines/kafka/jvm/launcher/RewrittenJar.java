package fencepost.launcher;

import static java.lang.constant.ConstantDescs.CD_Object;

import java.io.BufferedOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassHierarchyResolver.ClassHierarchyInfo;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.stream.Stream;
import java.util.zip.Deflater;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;

/**
 * RewrittenJar JAR CLASS_PATH METHODS CLASSES: writes the classes that `Rewriter` changes into a jar. In front of the class
 * path's own jars, that jar needs no `ProgramLoader`. It also gets all files of the folders, which an AOT cache refuses.
 */
public final class RewrittenJar {
    private static final String SUFFIX = ".class";

    private final Rewriter rewriter;
    private final ClassFile files;
    private final ZipOutputStream jar;
    /** Of two files with one name, the first on the class path counts. */
    private final Set<String> seen = new HashSet<>();

    private RewrittenJar(Rewriter rewriter, ClassLoader programs, ZipOutputStream jar) {
        // The JVM caches only what it has verified, so these need stack maps. A library may lack an optional superclass.
        ClassHierarchyResolver resolver = ClassHierarchyResolver.ofResourceParsing(programs).orElse(_ -> ClassHierarchyInfo.ofClass(CD_Object));
        this.files = ClassFile.of(ClassFile.ClassHierarchyResolverOption.of(resolver.cached()));
        this.rewriter = rewriter;
        this.jar = jar;
    }

    public static void main(String[] arguments) throws IOException {
        Rewriter rewriter = new Rewriter(Main.names(arguments[2]), Main.names(arguments[3]));
        try (ZipOutputStream jar = new ZipOutputStream(new BufferedOutputStream(Files.newOutputStream(Path.of(arguments[0]))))) {
            jar.setLevel(Deflater.BEST_SPEED);
            RewrittenJar writer = new RewrittenJar(rewriter, new URLClassLoader(Main.urls(arguments[1])), jar);
            for (String entry : arguments[1].split(File.pathSeparator)) {
                if (Files.isDirectory(Path.of(entry))) {
                    writer.addFolder(Path.of(entry));
                } else {
                    writer.addChangedClasses(new File(entry));
                }
            }
        }
    }

    private void addFolder(Path folder) throws IOException {
        List<Path> contents;
        try (Stream<Path> all = Files.walk(folder)) {
            contents = all.filter(Files::isRegularFile).sorted().toList();
        }
        for (Path file : contents) {
            String name = folder.relativize(file).toString();
            if (seen.add(name)) write(name, rewritten(name, Files.readAllBytes(file)));
        }
    }

    private void addChangedClasses(File file) throws IOException {
        try (JarFile source = new JarFile(file, false, JarFile.OPEN_READ, Runtime.version())) {
            for (JarEntry entry : source.versionedStream().toList()) {
                if (!entry.getName().endsWith(SUFFIX) || !seen.add(entry.getName())) continue;
                try (InputStream stream = source.getInputStream(entry)) {
                    byte[] original = stream.readAllBytes();
                    byte[] changed = rewritten(entry.getName(), original);
                    if (changed != original) write(entry.getName(), changed);
                }
            }
        }
    }

    private byte[] rewritten(String name, byte[] original) {
        if (!name.endsWith(SUFFIX)) return original;
        return rewriter.rewritten(files, name.substring(0, name.length() - SUFFIX.length()).replace('/', '.'), original);
    }

    private void write(String name, byte[] bytes) throws IOException {
        jar.putNextEntry(new ZipEntry(name));
        jar.write(bytes);
    }
}

package fencepost.launcher;

import fencepost.core.Simulation;
import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.ClassFile;
import java.net.URL;
import java.net.URLClassLoader;

/** Loads the simulated programs, and rewrites each class when it is first needed. */
final class ProgramLoader extends URLClassLoader {
    /** The JVM does not verify these classes, so they need no stack maps. */
    private static final ClassFile FILES = ClassFile.of(ClassFile.StackMapsOption.DROP_STACK_MAPS);

    private final Rewriter rewriter;

    ProgramLoader(URL[] classPath, ClassLoader parent, Rewriter rewriter) {
        super(classPath, parent);
        this.rewriter = rewriter;
    }

    @Override
    protected Class<?> findClass(String name) throws ClassNotFoundException {
        URL url = findResource(name.replace('.', '/') + ".class");
        if (url == null) throw new ClassNotFoundException(name);
        Watchdog.loadedClasses++;
        try (InputStream stream = url.openStream()) {
            byte[] bytes = rewriter.rewritten(FILES, name, Instrument.rewritten(name, stream.readAllBytes()));
            return defineClass(name, bytes, 0, bytes.length);
        } catch (IOException | IllegalArgumentException failure) {
            Simulation.escape("the class " + name + " cannot be loaded: " + failure);
            throw new ClassNotFoundException(name, failure);
        }
    }
}

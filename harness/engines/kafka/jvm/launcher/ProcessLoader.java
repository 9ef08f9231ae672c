package fencepost.launcher;

import java.io.IOException;
import java.net.URL;
import java.security.SecureClassLoader;
import java.util.Enumeration;

/** The classes of one process of a user's program. They end with it, and so do their static fields. */
final class ProcessLoader extends SecureClassLoader {
    final RocksDbHandles handles = new RocksDbHandles();
    private final ProgramCode code;

    ProcessLoader(ProgramCode code) {
        super(code.getParent());
        this.code = code;
    }

    @Override
    protected Class<?> findClass(String name) throws ClassNotFoundException {
        if (ProgramCode.isNative(name)) return code.loadClass(name);
        Watchdog.loadedClasses++;
        ProgramCode.Definition definition = code.definitionOf(name);
        return defineClass(name, definition.bytes(), 0, definition.bytes().length, definition.source());
    }

    @Override
    protected URL findResource(String name) {
        return code.findResource(name);
    }

    @Override
    protected Enumeration<URL> findResources(String name) throws IOException {
        return code.findResources(name);
    }
}

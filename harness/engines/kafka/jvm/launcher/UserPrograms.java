package fencepost.launcher;

import static java.nio.charset.StandardCharsets.UTF_8;

import fencepost.core.Host;
import fencepost.core.Program;
import fencepost.core.Programs;
import fencepost.core.Threads;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.logging.Handler;
import java.util.logging.LogManager;
import java.util.logging.Logger;

/** Starts the processes of a user's programs. */
final class UserPrograms {
    /** By their class paths. */
    private final Map<String, ProgramCode> known = new HashMap<>();

    /**
     * Starts a process. The fields are those of `JavaProgram` in virtual_jvm.py. Each is Base64, and has texts that end with
     * a zero. Properties and variables are NAME=VALUE.
     */
    void start(Host host, String[] fields) throws IOException {
        new CompletableFuture<>(); // its class initialiser must not keep the common pool of a process
        List<String> head = texts(fields[0]);
        String classPath = head.get(0), mainClass = head.get(1), directory = head.get(2), runDirectory = head.get(3);
        if (!known.containsKey(classPath)) known.put(classPath, new ProgramCode(Main.urls(classPath), new ClassPaths.RuntimeLoader()));
        ProcessLoader loader = new ProcessLoader(known.get(classPath));
        loader.setDefaultAssertionStatus(Boolean.parseBoolean(head.get(4)));
        Properties properties = new Properties();
        properties.putAll(System.getProperties());
        properties.putAll(Map.of("java.class.path", classPath, "user.dir", directory, "sun.java.command", mainClass));
        properties.putAll(pairs(fields[2]));
        String[] arguments = texts(fields[1]).toArray(String[]::new);
        Program program = new Program(host, loader, properties, pairs(fields[3]), directory, runDirectory);
        host.start(() -> callMain(loader, mainClass, arguments), code -> Driver.addMessage("exited", host, code));
        host.process().program = program;
        host.process().atDeath(loader.handles::abandon);
        Logger root = Logger.getLogger("");
        host.process().atDeath(() -> removeHandlers(root, loader));
    }

    boolean hasStartedAny() {
        return !known.isEmpty();
    }

    /** Undoes what programs have changed in the JDK's logging. */
    void end() throws IOException {
        if (hasStartedAny()) LogManager.getLogManager().readConfiguration();
    }

    /** Removes a dead process's handlers, such as SLF4J's bridge, from the root logger that all processes share. */
    private static void removeHandlers(Logger root, ClassLoader loader) {
        for (Handler handler : root.getHandlers()) {
            if (handler.getClass().getClassLoader() == loader) root.removeHandler(handler);
        }
    }

    private static void callMain(ClassLoader loader, String mainClass, String[] arguments) {
        Thread.currentThread().setContextClassLoader(loader);
        Threads.currentThread().setContextClassLoader(loader);
        try {
            Programs.callMain(loader.loadClass(mainClass), arguments);
        } catch (InvocationTargetException failure) {
            Commands.<RuntimeException>rethrow(failure.getCause());
        } catch (ReflectiveOperationException missing) {
            System.err.println("Error: the main class " + mainClass + " cannot be started: " + missing);
            System.exit(1);
        }
    }

    private static List<String> texts(String field) {
        List<String> parts = List.of(new String(Base64.getDecoder().decode(field), UTF_8).split("\0", -1));
        return parts.subList(0, parts.size() - 1);
    }

    private static Map<String, String> pairs(String field) {
        Map<String, String> pairs = new HashMap<>();
        for (String text : texts(field)) pairs.put(text.substring(0, text.indexOf('=')), text.substring(text.indexOf('=') + 1));
        return pairs;
    }
}

import java.io.File;
import java.lang.management.ManagementFactory;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.net.URL;
import java.net.URLClassLoader;
import java.net.URLConnection;
import java.net.URLStreamHandler;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.FutureTask;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.StreamHandler;

/** What a user's program may do. The first argument chooses it. */
class UserProgram {
    static final UUID ID = UUID.randomUUID();
    static int starts;

    public static class Clock {
        public static final long BEGAN = System.nanoTime();
    }

    void main(String[] arguments) throws Exception {
        switch (arguments[0]) {
            case "describes" -> {
                IO.println(++starts + " " + System.getProperty("colour") + " " + System.getenv("SIZE") + " " + System.getProperty("changed"));
                System.setProperty("changed", "yes");
            }
            case "draws" -> IO.println(ID);
            case "counts" -> {
                Path file = Path.of(arguments[1]);
                Files.writeString(file, (Files.exists(file) ? Files.readString(file) : "") + "x");
                IO.println(Files.readString(file));
            }
            case "reads" -> IO.println(Files.readString(new File("settings").getAbsoluteFile().toPath()));
            case "locks" -> {
                IO.println(FileChannel.open(Path.of("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE).tryLock() != null);
                Thread.sleep(Long.MAX_VALUE);
            }
            case "connects" -> new Socket("database.invalid", 5432).close();
            case "connects-to-itself" -> {
                try (ServerSocket server = new ServerSocket(8080); Socket client = new Socket("localhost", 8080)) {
                    client.getOutputStream().write(7);
                    IO.println(server.accept().getInputStream().read());
                }
            }
            case "forks" -> new ProcessBuilder("true").start();
            case "loads-native-code" -> System.load(Files.createTempFile("lib", ".so").toString());
            case "looks-for-native-code" -> {
                try {
                    System.loadLibrary("missing");
                } catch (UnsatisfiedLinkError missing) {
                    IO.println("missing");
                }
            }
            case "finds-its-caller" -> IO.println(Thread.currentThread().getStackTrace()[1].getMethodName());
            case "finds-its-code" -> {
                URI folder = UserProgram.class.getProtectionDomain().getCodeSource().getLocation().toURI();
                IO.println(Path.of(folder).equals(Path.of(System.getProperty("java.class.path"))));
            }
            case "finds-resources" -> IO.println(ClassLoader.getSystemResources("UserProgram.class").hasMoreElements());
            case "inherits" -> {
                ThreadLocal<String> tenant = new InheritableThreadLocal<>();
                tenant.set("inherited");
                FutureTask<String> child = new FutureTask<>(tenant::get);
                new Thread(child).start();
                IO.println(child.get());
            }
            case "handles-urls" -> {
                URL.setURLStreamHandlerFactory(protocol -> new URLStreamHandler() {
                    @Override
                    protected URLConnection openConnection(URL url) {
                        throw new UnsupportedOperationException();
                    }
                });
                IO.println(URI.create("war:a").toURL());
            }
            case "handles-logs" -> {
                Logger.getLogger("").addHandler(new StreamHandler() {
                    @Override
                    public void publish(LogRecord record) {
                        IO.print("handled ");
                    }
                });
                Logger.getLogger("").getHandlers()[0].setFilter(record -> false);
                Logger.getLogger("").info("a line");
            }
            case "lists-collectors" -> IO.println(ManagementFactory.getGarbageCollectorMXBeans());
            case "lists" -> {
                Files.writeString(Path.of("spool", "new"), "");
                IO.println(List.of(new File("spool").list()) + " " + Files.list(Path.of("spool")).toList());
            }
            case "names-itself" -> IO.println(ProcessHandle.current().pid() + " " + Files.createTempFile("a", "").getParent() + " " + File.createTempFile("abc", "").getParent());
            case "loads-classes" -> {
                URL[] classPath = {Path.of(System.getProperty("java.class.path")).toUri().toURL()};
                new URLClassLoader(classPath, null).loadClass("UserProgram$Clock");
            }
            default -> throw new IllegalArgumentException(arguments[0]);
        }
    }
}

import java.io.File;
import java.net.Socket;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.UUID;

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
            case "forks" -> new ProcessBuilder("true").start();
            case "loads-native-code" -> System.loadLibrary("missing");
            case "loads-classes" -> {
                URL[] classPath = {Path.of(System.getProperty("java.class.path")).toUri().toURL()};
                new URLClassLoader(classPath, null).loadClass("UserProgram$Clock");
            }
            default -> throw new IllegalArgumentException(arguments[0]);
        }
    }
}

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
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Timer;
import java.util.TimerTask;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.StreamHandler;
import java.util.stream.IntStream;

/** What a user's program may do. The first argument chooses it. */
class UserProgram {
    static final UUID ID = UUID.randomUUID();
    static int starts;
    static byte[] hoard;

    public static class Clock {
        public static final long BEGAN = System.nanoTime();
    }

    /** Each level waits for the next in a worker, so the pool must add threads beyond its parallelism. */
    static int nested(int levels) {
        return levels == 0 ? 0 : CompletableFuture.supplyAsync(() -> nested(levels - 1)).join() + 1;
    }

    static String threadName() {
        return Thread.currentThread().getName();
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
                IO.println(FileChannel.open(Path.of(arguments[1]), StandardOpenOption.CREATE, StandardOpenOption.WRITE).tryLock() != null);
                Thread.sleep(Long.MAX_VALUE);
            }
            case "locks-twice" -> {
                FileChannel file = FileChannel.open(Path.of("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
                file.lock();
                try {
                    file.lock();
                } catch (OverlappingFileLockException held) {
                    IO.println("held");
                }
            }
            case "marks-its-life" -> {
                File marker = new File("running");
                IO.println(marker.createNewFile());
                marker.deleteOnExit();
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
            case "nests-futures" -> IO.println(nested(40));
            case "blocks-workers" -> {
                for (int task = 0; task < 4; task++) CompletableFuture.runAsync(LockSupport::park);
                IO.println(CompletableFuture.supplyAsync(() -> Thread.currentThread().getContextClassLoader()).get() == getClass().getClassLoader());
            }
            case "times-out" -> {
                long beganNs = System.nanoTime();
                String late = new CompletableFuture<String>().completeOnTimeout("late", 300, TimeUnit.MILLISECONDS).get();
                Throwable failure = new CompletableFuture<Throwable>().orTimeout(200, TimeUnit.MILLISECONDS).exceptionally(thrown -> thrown).get();
                IO.println(late + " " + failure.getClass().getSimpleName() + " " + (System.nanoTime() - beganNs) / 100_000_000);
            }
            case "works-in-parallel" -> {
                var order = new ConcurrentLinkedQueue<String>();
                Runnable work = () -> IntStream.range(0, 32).parallel().forEach(item -> {
                    LockSupport.parkNanos(1_000_000);
                    order.add(item + "@" + threadName());
                });
                work.run();
                try (ForkJoinPool own = new ForkJoinPool(3)) {
                    own.submit(work).get();
                }
                IO.println(String.join(" ", order));
            }
            case "names-threads" -> {
                Thread thread = new Thread(), ofExecutor = Executors.defaultThreadFactory().newThread(thread);
                FutureTask<String> ofTimer = new FutureTask<>(UserProgram::threadName);
                new Timer(true).schedule(new TimerTask() {
                    @Override
                    public void run() {
                        ofTimer.run();
                    }
                }, 0);
                IO.println(thread.getName() + " " + ofExecutor.getName() + " " + ofTimer.get() + " " + thread.threadId() + " " + ofExecutor.threadId());
            }
            case "describes-its-jvm" -> {
                Thread.sleep(500);
                var jvm = ManagementFactory.getRuntimeMXBean();
                long age = System.currentTimeMillis() - jvm.getStartTime();
                IO.println(jvm.getName() + " " + jvm.getPid() + " " + jvm.getUptime() / 100 + " " + age / 100 + " " + jvm.getInputArguments());
            }
            case "copies" -> IO.println(Files.readString(Files.copy(Path.of("settings"), Path.of(arguments[1]), StandardCopyOption.REPLACE_EXISTING)));
            case "hoards" -> {
                hoard = new byte[250 << 20];
                for (int turn = 0; turn < 20_010; turn++) Thread.onSpinWait(); // so that the runtime looks at this class
                CompletableFuture.runAsync(() -> IO.println("hoarded")).orTimeout(1, TimeUnit.DAYS);
                synchronized (UserProgram.class) {
                    UserProgram.class.wait();
                }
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

import com.sun.management.HotSpotDiagnosticMXBean;
import fencepost.core.Simulation;
import fencepost.launcher.Driver;
import java.io.File;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.management.ManagementFactory;
import java.lang.ref.Cleaner;
import java.lang.ref.WeakReference;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Timer;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/** Programs that hang, or that meet the limits of the machine. The first argument names one. */
public final class Troubles {
    private static final Path DISK = Path.of("/hosts/1");
    private static final int MANY = 200_000;
    private static volatile boolean isReleased;
    private static long staticTurns;

    private static final class LoopsWhenLoaded {
        static int sum;

        static {
            for (int step = 1; step <= 3; step++) sum += step;
        }

        static String describe() {
            return sum + " at " + System.nanoTime() / 1_000_000_000;
        }
    }

    public static void main(String[] arguments) throws Exception {
        try {
            perform(arguments[0]);
            say("done");
        } catch (IOException | RuntimeException | Error failure) {
            say(failure.getClass().getSimpleName()); // as a server would go on
        }
    }

    private static void perform(String name) throws Exception {
        List<Object> kept = new ArrayList<>();
        switch (name) {
            case "opens-channels" -> { for (int count = 0; count < 500; count++) kept.add(FileChannel.open(DISK.resolve("a"), StandardOpenOption.CREATE, StandardOpenOption.WRITE)); }
            case "opens-streams" -> { for (int count = 0; count < 500; count++) kept.add(new FileOutputStream(DISK + "/a")); }
            case "lists" -> DISK.toFile().list();
            case "leaves-files-open" -> {
                for (int count = 0; count < 20; count++) {
                    kept.addAll(List.of(new FileOutputStream(DISK + "/a"), new FileInputStream(DISK + "/a"), new RandomAccessFile(DISK + "/a", "r"), Files.list(DISK)));
                }
            }
            case "writes-much" -> Files.write(DISK.resolve("a"), new byte[3 << 20]);
            case "streams-much" -> new FileOutputStream(DISK + "/a").write(new byte[3 << 20]);
            case "opens-what-is-missing" -> new FileInputStream(DISK + "/missing").close();
            case "makes-a-folder-in-a-file" -> Files.createDirectory(Files.createFile(DISK.resolve("a")).resolve("b"));
            case "throws-its-own" -> throw new IOException("No space left on device");
            case "fills-the-heap" -> { while (true) kept.add(new byte[8 << 20]); }
            case "writes-read-only" -> {
                try (FileChannel file = FileChannel.open(Files.createFile(DISK.resolve("a")), StandardOpenOption.WRITE)) {
                    file.force(true);
                    file.write(ByteBuffer.wrap("lost".getBytes()));
                }
                DISK.resolve("a").toFile().setReadOnly();
            }
            case "tells-paths" -> tellPaths();
            case "forgets" -> forget();
            case "keeps-much" -> keepMuch();
            case "loops-when-loaded" -> say(LoopsWhenLoaded.describe());
            case "tells-compiler" -> say(ManagementFactory.getPlatformMXBean(HotSpotDiagnosticMXBean.class).getVMOption("TieredStopAtLevel").getValue());
            case "deadlocks" -> deadlock();
            default -> loop(name);
        }
    }

    private static void say(Object text) {
        Driver.tell(Simulation.process().host, String.valueOf(text));
    }

    private static void tellPaths() throws IOException {
        File file = new File(DISK + "/a/b/c");
        file.getParentFile().mkdirs();
        file.createNewFile();
        file.renameTo(new File(DISK + "/a/b/d"));
        say(Files.list(DISK.resolve("a/b")).toList().getFirst().toFile().getCanonicalPath());
    }

    /** Drops a pool, a timer, and objects that only the collector could find, and says if that has any effect. */
    private static void forget() throws Exception {
        Thread pooled = Executors.newSingleThreadExecutor().submit(Thread::currentThread).get();
        new Timer(true);
        Cleaner.create().register(new Object(), () -> say("cleaned"));
        WeakReference<Object> weak = new WeakReference<>(new Object());
        Map<Object, String> map = new WeakHashMap<>(Map.of(new Object(), "value"));
        Thread.sleep(1);
        for (int turn = 0; turn < 5; turn++) System.gc();
        Thread.sleep(1_000);
        say(pooled.isAlive() + " " + (weak.get() != null) + " " + map.size());
    }

    private static void keepMuch() throws InterruptedException {
        byte[] much = new byte[450 << 20];
        synchronized (Troubles.class) {
            Troubles.class.wait();
        }
        say(much.length);
    }

    private static void deadlock() throws InterruptedException {
        Lock lock = new ReentrantLock();
        Object monitor = new Object();
        lock.lock();
        new Thread(lock::lock, "at-lock").start();
        new Thread(() -> { synchronized (monitor) { say("entered"); } }, "at-monitor").start();
        new Thread(() -> { try { Driver.receive(); } catch (InterruptedException ignored) { } }, "idle").start();
        synchronized (monitor) {
            Thread.sleep(1_000);
            new CompletableFuture<>().join();
        }
    }

    private static void loop(String name) throws Exception {
        Lock lock = new ReentrantLock();
        AtomicLong turns = new AtomicLong();
        System.out.println("before the loop");
        switch (name) {
            case "computes" -> { while (!isReleased) { } }
            case "takes-a-lock" -> { while (!isReleased) pass(lock); }
            case "yields" -> { while (!isReleased) Thread.yield(); }
            case "reads-one-place" -> {
                FileChannel channel = FileChannel.open(Files.write(DISK.resolve("a"), new byte[1]));
                while (!isReleased) channel.read(ByteBuffer.allocate(1), 0);
            }
            case "awaits-a-thread" -> {
                CompletableFuture<Void> released = new CompletableFuture<>();
                new Thread(() -> released.complete(null)).start();
                while (!released.isDone()) Thread.onSpinWait();
            }
            case "awaits-the-clock" -> {
                for (long endNs = System.nanoTime() + 1_500_000_000; System.nanoTime() < endNs; ) {
                    for (int turn = 0; turn < 30; turn++) pass(lock);
                }
            }
            case "counts-in-a-variable" -> { for (int turn = 0; turn < MANY; turn++) Thread.onSpinWait(); }
            case "counts-in-an-object" -> { while (turns.incrementAndGet() < MANY) Thread.onSpinWait(); }
            case "counts-in-a-class" -> { for (staticTurns = 0; staticTurns < MANY; staticTurns++) Thread.onSpinWait(); }
            default -> throw new IllegalArgumentException(name);
        }
    }

    private static void pass(Lock lock) {
        lock.lock();
        lock.unlock();
    }
}

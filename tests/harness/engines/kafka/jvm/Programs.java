import fencepost.core.Simulation;
import fencepost.launcher.Driver;
import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongSupplier;

/** Small programs for the tests of the runtime. The first argument names one. */
public final class Programs {
    private static final Random SHARED = new Random();
    private static final AtomicInteger COUNTER = new AtomicInteger();
    private static final Map<String, Integer> LEARNT = new HashMap<>();
    private static final int PORT = 7;

    private static final class DrawsWhenLoaded {
        static final UUID ID = UUID.randomUUID();
        static final long NUMBER = ThreadLocalRandom.current().nextLong() + System.nanoTime();
    }

    private static final class BlocksWhenLoaded {
        static {
            sleep(10);
        }

        static void load() {}
    }

    public static void main(String[] arguments) throws Exception {
        switch (arguments[0]) {
            case "waits" -> {
                long beganMs = System.currentTimeMillis();
                Selector.open().select(Long.parseLong(arguments[1]));
                say(String.valueOf(System.currentTimeMillis() - beganMs));
            }
            case "ticks" -> ticks();
            case "clocks" -> clocks();
            case "spins" -> spins();
            case "draws" -> draws();
            case "monitors" -> monitors();
            case "leaves-a-thread" -> leaveThread(Boolean.parseBoolean(arguments[1]));
            case "throws" -> throw new IllegalStateException("on purpose");
            case "echo" -> echo();
            case "pings" -> pings(arguments[1]);
            case "sends-once" -> sendOnce(arguments[1]);
            case "floods" -> flood(arguments[1]);
            case "reconnects" -> reconnect(arguments[1]);
            case "syncs" -> syncs(Path.of(arguments[1]));
            case "reads" -> reads(Path.of(arguments[1]), 10_000);
            case "reads-long" -> reads(Path.of(arguments[1]), 41_000);
            case "takes-locks" -> takeLocks();
            case "locks" -> lock(Path.of(arguments[1]));
            case "never-blocks" -> neverBlock();
            default -> escape(arguments[0]);
        }
    }

    private static void say(Object text) {
        Driver.tell(Simulation.process().host, String.valueOf(text));
    }

    private static void sleep(long timeMs) {
        try {
            Thread.sleep(timeMs);
        } catch (InterruptedException interrupted) {
            say("interrupted");
        }
    }

    private static void ticks() {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> say("hook")));
        try {
            while (true) {
                sleep(1_000);
                say("tick");
            }
        } finally {
            say("finally");
        }
    }

    private static void clocks() {
        LongSupplier monotonic = System::nanoTime;
        long wallMs = System.currentTimeMillis();
        long beganNs = monotonic.getAsLong();
        sleep(3_600_000);
        long instantMs = Instant.now().toEpochMilli();
        say((System.currentTimeMillis() - wallMs) / 1_000 + " " + (instantMs - wallMs) / 1_000 + " " + (monotonic.getAsLong() - beganNs) / 1_000_000_000);
    }

    private static void spins() throws IOException {
        for (long endMs = System.currentTimeMillis() + 500; System.currentTimeMillis() < endMs; ) { }
        Selector selector = Selector.open();
        CompletableFuture<Void> done = new CompletableFuture<>();
        new Thread(() -> {
            sleep(500);
            done.complete(null);
        }).start();
        while (!done.isDone()) selector.selectNow();
        say("done");
    }

    private static void skipped() {
        say("not skipped");
    }

    private static void draws() {
        DrawsWhenLoaded.ID.hashCode();
        skipped();
        new Thread(() -> say("started"), "pool-of-all-1").start();
        Set<Object> byIdentity = new HashSet<>();
        for (int number = 0; number < 5; number++) byIdentity.add(new StringBuilder().append(number));
        say(List.of(
            UUID.randomUUID(), SHARED.nextLong(), new Random().nextLong(), Math.random(), new SplittableRandom().nextLong(),
            ThreadLocalRandom.current().nextLong()).toString().replace(",", ""));
        say(List.of(COUNTER.incrementAndGet(), LEARNT.merge("runs", 1, Integer::sum), byIdentity, Set.of("a", "b", "c", "d"), new Random(1).nextLong()));
    }

    private static void monitors() throws InterruptedException {
        StringBuilder order = new StringBuilder();
        ExecutorService pool = Executors.newFixedThreadPool(4);
        for (int number = 0; number < 20; number++) {
            char letter = (char) ('a' + number);
            pool.submit(() -> {
                synchronized (order) {
                    order.wait(1);
                    sleep(1);
                    return order.append(letter);
                }
            });
        }
        pool.shutdown();
        pool.awaitTermination(1, TimeUnit.MINUTES);
        Thread sleeper = new Thread(() -> sleep(60_000));
        sleeper.start();
        sleep(1);
        sleeper.interrupt();
        sleeper.join();
        say(order);
    }

    private static void leaveThread(boolean isDaemon) {
        Thread thread = new Thread(() -> sleep(5_000));
        if (isDaemon) thread.setDaemon(true);
        thread.start();
    }

    /** A server with a selector. It reports each byte, and sends it back. */
    private static void echo() throws IOException {
        Selector selector = Selector.open();
        ServerSocketChannel server = ServerSocketChannel.open().bind(new InetSocketAddress(PORT));
        server.configureBlocking(false).register(selector, SelectionKey.OP_ACCEPT);
        while (true) {
            selector.select();
            for (SelectionKey key : selector.selectedKeys()) {
                if (key.isAcceptable()) {
                    server.accept().configureBlocking(false).register(selector, SelectionKey.OP_READ);
                } else {
                    echoOne((SocketChannel) key.channel());
                }
            }
            selector.selectedKeys().clear();
        }
    }

    private static void echoOne(SocketChannel channel) throws IOException {
        ByteBuffer one = ByteBuffer.allocate(1);
        try {
            if (channel.read(one) < 0) throw new IOException("closed");
            say("got");
            channel.write(one.flip());
        } catch (IOException ended) {
            say(ended.getMessage());
            channel.close();
        }
    }

    /** A client with a blocking socket. It sends a byte, waits for the answer, and then for a second. */
    private static void pings(String address) {
        try (Socket socket = new Socket(address, PORT)) {
            while (true) {
                socket.getOutputStream().write(1);
                if (socket.getInputStream().read() < 0) throw new IOException("closed");
                say("pong");
                sleep(1_000);
            }
        } catch (IOException ended) {
            say(ended.getMessage());
        }
    }

    private static void sendOnce(String address) throws Exception {
        try (Socket socket = new Socket(address, PORT)) {
            Driver.receive();
            socket.setSoTimeout(500);
            socket.getOutputStream().write(1);
            socket.getInputStream().read();
        } catch (IOException ended) {
            say(ended.getClass().getSimpleName());
        }
    }

    /** Writes without blocking until nothing fits. It says how many bytes did, and how many writes were split. Then it blocks. */
    private static void flood(String address) throws Exception {
        SocketChannel channel = SocketChannel.open(new InetSocketAddress(address, PORT));
        channel.socket().setSendBufferSize(10_000);
        channel.configureBlocking(false);
        Driver.receive();
        int total = 0;
        int splits = 0;
        for (int count; (count = channel.write(ByteBuffer.allocate(100))) > 0; sleep(1)) {
            total += count;
            if (count < 100) splits++;
        }
        say(total);
        say(splits - 1); // the last one has filled the buffer
        channel.configureBlocking(true);
        channel.write(ByteBuffer.allocate(1));
        say("unblocked");
    }

    private static void reconnect(String name) throws IOException {
        for (; ; sleep(15_000)) {
            InetSocketAddress address = new InetSocketAddress(name, PORT);
            try (Socket socket = new Socket()) {
                socket.connect(address, 1_000);
                say(address.getAddress().getHostAddress() + " answers");
            } catch (SocketTimeoutException silence) {
                say(address.getAddress().getHostAddress() + " is silent");
            }
        }
    }

    private static void syncs(Path folder) throws Exception {
        try (FileChannel channel = FileChannel.open(folder.resolve("a"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
                FileOutputStream stream = new FileOutputStream(new File(folder.toFile(), "b"))) {
            channel.force(true);
            say("forced");
            stream.getFD().sync();
            say("synced");
        }
    }

    /** Reads a file in 10,000 parts, and says if that fails. */
    private static void reads(Path folder, int count) throws Exception {
        try (FileChannel channel = FileChannel.open(Files.write(folder.resolve("a"), new byte[10_000]))) {
            for (int position = 0; position < count; position++) channel.read(ByteBuffer.allocate(1), position);
            say("read");
        } catch (IOException failure) {
            say(failure.getMessage());
        }
    }

    /** Says how many milliseconds 20,000 free locks have taken. */
    private static void takeLocks() {
        Lock lock = new ReentrantLock();
        long beganNs = System.nanoTime();
        for (int turn = 0; turn < 20_000; turn++) {
            lock.lock();
            lock.unlock();
        }
        say(String.valueOf((System.nanoTime() - beganNs) / 1_000_000));
    }

    private static void lock(Path file) throws IOException {
        say(FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE).tryLock() != null);
        sleep(60_000);
    }

    private static void neverBlock() {
        while (true) Thread.onSpinWait();
    }

    private static void escape(String how) throws Exception {
        try {
            switch (how) {
                case "udp" -> new DatagramSocket().close();
                case "outside" -> new Socket("192.0.2.1", PORT).close();
                case "process" -> new ProcessBuilder("true").start();
                case "common-pool" -> java.util.concurrent.ForkJoinPool.commonPool().submit(() -> { }).get();
                case "virtual-thread" -> Thread.startVirtualThread(() -> { });
                case "initialiser" -> BlocksWhenLoaded.load();
                case "asynchronous" -> java.nio.channels.AsynchronousSocketChannel.open();
                default -> new ServerSocket(PORT).close();
            }
        } catch (Throwable swallowed) {
            // As in many servers, so that only the runtime can tell.
        }
    }
}

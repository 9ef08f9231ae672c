import java.io.*;
import java.nio.channels.ClosedChannelException;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.utils.*;
import org.apache.kafka.server.util.Scheduler;
import org.apache.kafka.storage.internals.log.*;
import org.apache.kafka.storage.log.metrics.BrokerTopicStats;

/** Drives Kafka's LogManager in the folder of its argument. It reads one step a line, and answers each with a line. */
public class KafkaLogs implements Scheduler {
    private static final long NEVER_MS = Long.MAX_VALUE / 4;
    private static final LogConfig CONFIG = new LogConfig(
        Map.of("retention.ms", "-1", "segment.index.bytes", "1024", "file.delete.delay.ms", "0"));

    private final ScheduledThreadPoolExecutor idle = new ScheduledThreadPoolExecutor(1);
    private final Queue<Runnable> background = new ConcurrentLinkedQueue<>();
    private final BrokerTopicStats stats = new BrokerTopicStats();
    private final List<File> directories = new ArrayList<>();
    private final Path root;
    private LogManager manager;

    KafkaLogs(Path root) {
        this.root = root;
        idle.setRemoveOnCancelPolicy(true);
    }

    public static void main(String[] arguments) throws Exception {
        KafkaLogs logs = new KafkaLogs(Path.of(arguments[0], "logs"));
        try {
            for (String line : new BufferedReader(new InputStreamReader(System.in)).lines().toList()) {
                String answer = logs.step(line.split(" "));
                for (Runnable task; (task = logs.background.poll()) != null; ) task.run();
                System.out.println(answer + logs.state());
            }
        } finally {
            logs.idle.shutdownNow();
        }
    }

    private String step(String[] words) throws Exception {
        switch (words[0]) {
            case "format" -> {
                if (manager != null) stop(-1);
                Utils.delete(root.toFile());
                directories.clear();
                for (int index = 0; index < Integer.parseInt(words[1]); index++) directories.add(directory("" + index));
            }
            case "start", "failed-start" -> {
                manager = newManager();
                long epoch = manager.readBrokerEpochFromCleanShutdownFiles().orElse(-1);
                List<Uuid> current = Stream.of(words).skip(1).map(KafkaLogs::topicId).toList();
                if (words[0].equals("start")) manager.startup(Set.of(), log -> !current.contains(log.topicId().get()));
                else stop(-1);
                return "previous epoch " + epoch + ";";
            }
            case "stop" -> stop(Long.parseLong(words[1]));
            case "crash" -> crash();
            case "checkpoint" -> {
                manager.checkpointLogRecoveryOffsets();
                manager.checkpointLogStartOffsets();
            }
            case "fail" -> manager.handleLogDirFailure(directory(words[1]).getAbsolutePath());
            case "remove" -> directories.remove(directory(words[1]));
            default -> change(words, new TopicPartition(words[1], 0));
        }
        return "";
    }

    private void change(String[] words, TopicPartition partition) throws Exception {
        UnifiedLog log = manager.getLog(partition).orElse(null);
        switch (words[0]) {
            case "create" -> {
                manager.maybeUpdatePreferredLogDir(partition, directory(words[3]).getAbsolutePath());
                manager.getOrCreateLog(partition, true, false, Optional.of(topicId(words[2])));
            }
            case "delete" -> manager.asyncDelete(partition);
            case "append" -> {
                SimpleRecord[] records = new SimpleRecord[Integer.parseInt(words[2])];
                Arrays.fill(records, new SimpleRecord("value".getBytes()));
                log.appendAsLeader(MemoryRecords.withRecords(Compression.NONE, records), 0);
            }
            case "roll" -> log.roll();
            case "trim" -> {
                log.updateHighWatermark(log.logEndOffset());
                log.maybeIncrementLogStartOffset(
                    Long.parseLong(words[2]), LogStartOffsetIncrementReason.ClientRecordDeletion);
            }
            case "retention" -> {
                log.updateHighWatermark(log.logEndOffset());
                log.deleteOldSegments();
            }
            case "damage" -> damage(log, Long.parseLong(words[2]));
            default -> throw new IllegalArgumentException(words[0]);
        }
    }

    /** Changes a byte of the last value in the batch that begins at the offset. */
    private static void damage(UnifiedLog log, long offset) throws IOException {
        for (LogSegment segment : log.logSegments()) {
            long end = 0;
            for (RecordBatch batch : segment.log().batches()) {
                end += batch.sizeInBytes();
                if (batch.baseOffset() != offset) continue;
                try (RandomAccessFile file = new RandomAccessFile(segment.log().file(), "rw")) {
                    file.seek(end - 2);
                    file.write('?');
                }
            }
        }
    }

    private LogManager newManager() throws IOException {
        return new LogManager(List.copyOf(directories), List.of(), resource -> new Properties(), CONFIG,
            new CleanerConfig(false), 1, NEVER_MS, NEVER_MS, NEVER_MS, NEVER_MS, 60_000,
            new ProducerStateManagerConfig(60_000, false), 60_000, this, stats,
            new LogDirFailureChannel(directories.size()), Time.SYSTEM, false, NEVER_MS, LogCleaner::new);
    }

    private void stop(long brokerEpoch) throws IOException {
        try {
            manager.shutdown(brokerEpoch);
        } catch (ClosedChannelException lockOfFailedDirectory) {
            // That is the last step of the shutdown. A broker ignores it, and its exit releases the other locks.
            manager.dirLocks().forEach(lock -> Utils.closeQuietly(lock::destroy, "lock"));
        }
        manager = null;
    }

    /** Leaves the files as they are now. The manager must still be shut down, to release its locks. */
    private void crash() throws IOException {
        Path copy = root.resolveSibling("copy");
        try (Stream<Path> files = Files.walk(root)) {
            for (Path file : files.toList()) Files.copy(file, copy.resolve(root.relativize(file)));
        }
        stop(-1);
        background.clear();
        Utils.delete(root.toFile());
        Files.move(copy, root);
    }

    private String state() {
        if (manager == null) return "";
        return manager.allLogs().stream()
            .map(log -> " %s %d-%d recovery point %d;".formatted(
                log.topicPartition().topic(), log.logStartOffset(), log.logEndOffset(), log.recoveryPoint()))
            .sorted()
            .collect(Collectors.joining());
    }

    private File directory(String index) {
        return root.resolve(index).toFile();
    }

    private static Uuid topicId(String number) {
        return new Uuid(1, Long.parseLong(number));
    }

    /** A task that is due at once runs after the step. No other ever runs. */
    public ScheduledFuture<?> schedule(String name, Runnable task, long delayMs, long periodMs) {
        if (delayMs == 0 && periodMs < 0) background.add(task);
        return idle.schedule(() -> { }, 1, TimeUnit.DAYS);
    }

    public void startup() { }

    public void shutdown() { }

    public void resizeThreadPool(int size) { }
}

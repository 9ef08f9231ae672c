import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.SYNC;
import static java.nio.file.StandardOpenOption.WRITE;

import com.sun.nio.file.ExtendedOpenOption;
import fencepost.core.Simulation;
import fencepost.launcher.Driver;
import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.foreign.Arena;
import java.nio.ByteBuffer;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;

/** Each argument is a step such as "append FILE TEXT", on the disk of host 1. The message of each failure is reported. */
public final class Storage {
    private static MappedByteBuffer mapping;
    private static FileChannel opened;

    public static void main(String[] steps) throws Exception {
        for (String step : steps) {
            String[] words = (step + " . .").split(" ");
            try {
                perform(words[0], path(words[1]), words[2]);
            } catch (IOException failure) {
                say(failure.getMessage());
            }
        }
    }

    private static Path path(String name) {
        return Path.of("/hosts/1").resolve(name);
    }

    private static void say(Object text) {
        Driver.tell(Simulation.process().host, String.valueOf(text));
    }

    private static void perform(String action, Path path, String text) throws Exception {
        File file = path.toFile();
        ByteBuffer bytes = ByteBuffer.wrap(text.getBytes());
        switch (action) {
            case "append" -> Files.writeString(path, text, CREATE, APPEND);
            case "replace" -> Files.writeString(path, text);
            case "stream" -> new FileOutputStream(file, true).write(text.getBytes());
            case "overwrite" -> FileChannel.open(path, WRITE).write(bytes, 1);
            case "gather" -> FileChannel.open(path, APPEND).write(new ByteBuffer[] {bytes, bytes.duplicate()});
            case "random-access" -> new RandomAccessFile(file, "rw").write(text.getBytes());
            case "transfer" -> FileChannel.open(path(text)).transferTo(0, 100, FileChannel.open(path, APPEND));
            case "open-sync" -> FileChannel.open(path, CREATE, APPEND, SYNC).write(bytes);
            case "open-rwd" -> new RandomAccessFile(file, "rwd").write(text.getBytes());
            case "truncate" -> FileChannel.open(path, WRITE).truncate(Long.parseLong(text));
            case "resize" -> new RandomAccessFile(file, "rw").setLength(Long.parseLong(text));
            case "sync" -> FileChannel.open(path).force(true);
            case "map" -> mapping = new RandomAccessFile(file, "rw").getChannel().map(FileChannel.MapMode.READ_WRITE, 0, Long.parseLong(text));
            case "put" -> mapping.put(text.getBytes());
            case "force" -> mapping.force();
            case "create" -> file.createNewFile();
            case "temporary" -> File.createTempFile(text, null, file).renameTo(path(text).toFile());
            case "force-part" -> mapping.force(0, 1);
            case "map-end" -> new RandomAccessFile(file, "rw").getChannel().map(FileChannel.MapMode.READ_WRITE, 1, 1);
            case "open" -> opened = FileChannel.open(path);
            case "sync-opened" -> opened.force(true);
            case "mkdir" -> file.mkdir();
            case "move" -> Files.move(path, path(text), StandardCopyOption.ATOMIC_MOVE);
            case "rename" -> file.renameTo(path(text).toFile());
            case "delete" -> file.delete();
            case "link" -> Files.createLink(path(text), path);
            case "symlink" -> Files.createSymbolicLink(path(text), path);
            case "copy" -> Files.copy(path, path(text));
            case "direct" -> FileChannel.open(path, WRITE, ExtendedOpenOption.DIRECT);
            case "arena" -> FileChannel.open(path).map(FileChannel.MapMode.READ_ONLY, 0, 1, Arena.global());
            default -> throw new IllegalArgumentException(action);
        }
    }
}

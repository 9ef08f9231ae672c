package fencepost.launcher;

import static java.nio.charset.StandardCharsets.UTF_8;

import fencepost.core.Host;
import fencepost.core.Programs;
import fencepost.core.Simulation;
import fencepost.core.Threads;
import fencepost.network.BlockingSocket;
import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.File;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.OutputStreamWriter;
import java.io.PrintStream;
import java.io.Writer;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * Main FOLDER CLASS_PATH THREADS METHODS CLASSES: runs simulations as its standard input commands, and answers on its standard
 * output. It deletes FOLDER, its working directory, and exits when that input ends, or when its parent has died. The last
 * three are lists with commas: the fields of `StaticParts` in virtual_jvm.py.
 */
public final class Main {
    private static final PrintStream REAL_ERRORS = System.err;

    private Main() {}

    @SuppressWarnings("deprecation") // the factories are the only way to replace the implementation of Socket
    public static void main(String[] arguments) throws IOException {
        Path folder = Path.of(arguments[0]);
        ClassPaths classPaths = new ClassPaths(urls(arguments[1]), new Rewriter(names(arguments[3]), names(arguments[4])));
        Thread.currentThread().setContextClassLoader(classPaths.own());
        Threads.neverStart(names(arguments[2]));
        Socket.setSocketImplFactory(BlockingSocket::new);
        ServerSocket.setSocketFactory(BlockingSocket::new);
        System.setOut(new PrintStream(new HostLog(), false, UTF_8));
        System.setErr(System.out);
        InputStream commandStream = System.in;
        System.setIn(InputStream.nullInputStream());

        Writer answers = new BufferedWriter(new OutputStreamWriter(new FileOutputStream(FileDescriptor.out), UTF_8));
        Commands commands = new Commands(classPaths, answers);
        new Watchdog(() -> abandonStep(commands), () -> exit(folder)).start();
        BufferedReader lines = new BufferedReader(new InputStreamReader(commandStream, UTF_8));
        try {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                Watchdog.isBusy = true;
                commands.execute(line);
                Watchdog.isBusy = false;
            }
        } catch (Throwable failure) {
            failure.printStackTrace(REAL_ERRORS);
            REAL_ERRORS.println("the runtime failed: " + failure);
            Runtime.getRuntime().halt(1);
        }
        exit(folder);
    }

    /** Answers in place of the carrier, and ends the JVM. The logs stay for the driver. */
    private static void abandonStep(Commands commands) {
        try {
            commands.answer();
        } catch (IOException | RuntimeException _) {
            REAL_ERRORS.println(Simulation.escape());
        }
        Runtime.getRuntime().halt(1);
    }

    static List<String> names(String withCommas) {
        return withCommas.isEmpty() ? List.of() : List.of(withCommas.split(","));
    }

    static URL[] urls(String classPath) throws IOException {
        List<URL> urls = new ArrayList<>();
        for (String entry : classPath.split(File.pathSeparator)) urls.add(Path.of(entry).toUri().toURL());
        return urls.toArray(URL[]::new);
    }

    /** Ends the JVM after its driver, and deletes its files. */
    private static void exit(Path folder) {
        try (Stream<Path> files = Files.walk(folder)) {
            files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
        } catch (IOException | RuntimeException _) {
            // The driver deletes the folder too.
        }
        Runtime.getRuntime().halt(0);
    }

    /** Sends what a simulated thread prints to the log of its host, or to the driver if it is of a user's program. */
    private static final class HostLog extends OutputStream {
        @Override
        public void write(int value) {
            write(new byte[] {(byte) value}, 0, 1);
        }

        @Override
        public void write(byte[] bytes, int offset, int length) {
            if (Programs.isCurrent()) {
                String data = Base64.getEncoder().encodeToString(Arrays.copyOfRange(bytes, offset, offset + length));
                if (Host.mayPrint(length)) Driver.tell(Simulation.process().host, "printed 0 " + data);
            } else if (Simulation.isSimulated()) {
                Simulation.process().host.write(bytes, offset, length);
            } else {
                REAL_ERRORS.write(bytes, offset, length);
            }
        }
    }
}

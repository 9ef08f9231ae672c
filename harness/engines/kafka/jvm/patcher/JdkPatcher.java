package fencepost.patcher;

import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Writes changed copies of classes of the running JDK into the folder that its argument names, for --patch-module.
 * If a change finds nothing to apply to, it is named and the exit code is 1.
 */
public final class JdkPatcher {
    /** These classes read the simulated clock. The others need real time, or none. */
    private static final Pattern WITH_CLOCKS = Pattern.compile("java/(util|time)/.*|java/lang/(Virtual)?Thread");

    private JdkPatcher() {}

    public static void main(String[] arguments) throws IOException {
        Set<String> missing = new LinkedHashSet<>(ClassPatch.required());
        Path module = FileSystems.getFileSystem(URI.create("jrt:/")).getPath("/modules/java.base");
        for (Path file : classFiles(module)) {
            String name = module.relativize(file).toString().replace(".class", "");
            boolean readsClock = WITH_CLOCKS.matcher(name).matches() && readsClock(file);
            if (readsClock || ClassPatch.concerns(name)) {
                Path copy = Path.of(arguments[0], name + ".class");
                Files.createDirectories(copy.getParent());
                Files.write(copy, new ClassPatch(name, readsClock, missing::remove).apply(Files.readAllBytes(file)));
            }
        }
        if (!missing.isEmpty()) {
            System.err.println("it has no " + String.join(", ", missing));
            System.exit(1);
        }
    }

    private static List<Path> classFiles(Path module) throws IOException {
        try (Stream<Path> files = Files.walk(module)) {
            return files.filter(file -> file.toString().endsWith(".class")).toList();
        }
    }

    private static boolean readsClock(Path file) throws IOException {
        String content = new String(Files.readAllBytes(file), StandardCharsets.ISO_8859_1);
        return content.contains("nanoTime") || content.contains("currentTimeMillis");
    }
}

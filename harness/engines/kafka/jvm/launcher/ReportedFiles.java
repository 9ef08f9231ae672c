package fencepost.launcher;

import fencepost.core.FileWatcher;
import fencepost.core.Host;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Pattern;

/** Tells the driver about the files whose paths match a pattern. */
final class ReportedFiles implements FileWatcher {
    private final Pattern pattern;
    private final Map<String, Boolean> known = new HashMap<>();

    ReportedFiles(String pattern) {
        this.pattern = Pattern.compile(pattern);
    }

    @Override
    public boolean watches(String path) {
        return known.computeIfAbsent(path, pattern.asMatchPredicate()::test);
    }

    @Override
    public void changed(Host host, Change change, String path, long number, byte[] bytes) {
        String data = bytes == null ? "" : Base64.getEncoder().encodeToString(bytes);
        Driver.addMessage("file", host, String.join("\t", change.name(), path, Long.toString(number), data));
    }
}

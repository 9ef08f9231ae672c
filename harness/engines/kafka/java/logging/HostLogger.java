package fencepost.kafka;

import java.util.regex.Pattern;
import org.slf4j.helpers.FormattingTuple;
import org.slf4j.helpers.MarkerIgnoringBase;
import org.slf4j.helpers.MessageFormatter;

/** Prints a logger's lines, which the runtime puts into the log of their host. It takes no virtual time. */
public final class HostLogger extends MarkerIgnoringBase {
    /** These log only warnings. Their other lines list settings, or come with every connection. */
    private static final Pattern QUIET = Pattern.compile(
        ".*(Config|AppInfoParser|Metrics|MetricsCollector|Environment|NIOServerCnxn|FourLetterCommands)|org\\.apache\\.kafka\\.clients\\..*");

    private final boolean hasInfo;
    private final String shortName;

    public HostLogger(String name) {
        this.name = name;
        this.hasInfo = !QUIET.matcher(name).matches();
        this.shortName = name.substring(name.lastIndexOf('.') + 1);
    }

    private void log(String level, String text, Object... arguments) {
        FormattingTuple formatted = MessageFormatter.arrayFormat(text, arguments);
        System.out.println(level + " " + formatted.getMessage() + " (" + shortName + ")");
        Throwable cause = formatted.getThrowable();
        if (cause == null) return;
        // Under faults, warnings are too many for their stacks.
        if (level.equals("ERROR")) {
            cause.printStackTrace(System.out);
        } else {
            System.out.println(cause);
        }
    }

    @Override public boolean isTraceEnabled() { return false; }
    @Override public void trace(String text) { }
    @Override public void trace(String text, Object one) { }
    @Override public void trace(String text, Object one, Object other) { }
    @Override public void trace(String text, Object... all) { }
    @Override public void trace(String text, Throwable cause) { }

    @Override public boolean isDebugEnabled() { return false; }
    @Override public void debug(String text) { }
    @Override public void debug(String text, Object one) { }
    @Override public void debug(String text, Object one, Object other) { }
    @Override public void debug(String text, Object... all) { }
    @Override public void debug(String text, Throwable cause) { }

    @Override public boolean isInfoEnabled() { return hasInfo; }
    @Override public void info(String text) { if (hasInfo) log("INFO", text, (Object[]) null); }
    @Override public void info(String text, Object one) { if (hasInfo) log("INFO", text, one); }
    @Override public void info(String text, Object one, Object other) { if (hasInfo) log("INFO", text, one, other); }
    @Override public void info(String text, Object... all) { if (hasInfo) log("INFO", text, all); }
    @Override public void info(String text, Throwable cause) { if (hasInfo) log("INFO", text, cause); }

    @Override public boolean isWarnEnabled() { return true; }
    @Override public void warn(String text) { log("WARN", text, (Object[]) null); }
    @Override public void warn(String text, Object one) { log("WARN", text, one); }
    @Override public void warn(String text, Object one, Object other) { log("WARN", text, one, other); }
    @Override public void warn(String text, Object... all) { log("WARN", text, all); }
    @Override public void warn(String text, Throwable cause) { log("WARN", text, cause); }

    @Override public boolean isErrorEnabled() { return true; }
    @Override public void error(String text) { log("ERROR", text, (Object[]) null); }
    @Override public void error(String text, Object one) { log("ERROR", text, one); }
    @Override public void error(String text, Object one, Object other) { log("ERROR", text, one, other); }
    @Override public void error(String text, Object... all) { log("ERROR", text, all); }
    @Override public void error(String text, Throwable cause) { log("ERROR", text, cause); }
}

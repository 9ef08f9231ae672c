package fencepost.kafka;

import java.util.regex.Pattern;
import org.slf4j.helpers.FormattingTuple;
import org.slf4j.helpers.MarkerIgnoringBase;
import org.slf4j.helpers.MessageFormatter;

/** Prints a logger's lines, which the runtime puts into the log of their host. It takes no virtual time. */
public final class HostLogger extends MarkerIgnoringBase {
    private enum Level { TRACE, DEBUG, INFO, WARN, ERROR }

    /** By default, these log only warnings. Their other lines list settings, or come with every connection. */
    private static final Pattern QUIET = Pattern.compile(
        ".*(Config|AppInfoParser|Metrics|MetricsCollector|Environment|NIOServerCnxn|FourLetterCommands)"
            + "|org\\.apache\\.kafka\\.clients\\.(?!consumer\\.|producer\\.).*");
    /** Entries such as `kafka.server=DEBUG`. Each names a logger, a package, a class without its package, or `root`. */
    private static final String[] CHOSEN = System.getProperty("fencepost.log", "").split(",");

    private final Level lowest;
    private final String shortName;

    public HostLogger(String name) {
        this.name = name;
        this.shortName = name.substring(name.lastIndexOf('.') + 1);
        Level level = QUIET.matcher(name).matches() ? Level.WARN : Level.INFO;
        for (String entry : CHOSEN) {
            String[] parts = entry.split("=");
            if (parts.length == 2 && isNamedBy(parts[0])) level = Level.valueOf(parts[1]);
        }
        this.lowest = level;
    }

    /** Scala's objects and Java's nested classes have a `$` after the name of their class. */
    private boolean isNamedBy(String logger) {
        return logger.equals("root") || (name + ".").startsWith(logger + ".") || (name + "$").startsWith(logger + "$")
            || (shortName + "$").startsWith(logger + "$");
    }

    private boolean has(Level level) {
        return level.ordinal() >= lowest.ordinal();
    }

    private void log(Level level, String text, Object... arguments) {
        DriverStates.take(arguments);
        if (!has(level)) return;
        FormattingTuple formatted = MessageFormatter.arrayFormat(text, arguments);
        System.out.println(level + " " + formatted.getMessage() + " (" + shortName + ")");
        if (CoordinatorLoads.LOGGERS.contains(shortName)) CoordinatorLoads.take(formatted.getMessage());
        Throwable cause = formatted.getThrowable();
        if (cause == null) return;
        // Under faults, warnings are too many for their stacks.
        if (level == Level.ERROR) {
            cause.printStackTrace(System.out);
        } else {
            System.out.println(cause);
        }
    }

    @Override public boolean isTraceEnabled() { return has(Level.TRACE); }
    @Override public void trace(String text) { log(Level.TRACE, text, (Object[]) null); }
    @Override public void trace(String text, Object argument) { log(Level.TRACE, text, argument); }
    @Override public void trace(String text, Object first, Object second) { log(Level.TRACE, text, first, second); }
    @Override public void trace(String text, Object... all) { log(Level.TRACE, text, all); }
    @Override public void trace(String text, Throwable cause) { log(Level.TRACE, text, cause); }

    @Override public boolean isDebugEnabled() { return has(Level.DEBUG); }
    @Override public void debug(String text) { log(Level.DEBUG, text, (Object[]) null); }
    @Override public void debug(String text, Object argument) { log(Level.DEBUG, text, argument); }
    @Override public void debug(String text, Object first, Object second) { log(Level.DEBUG, text, first, second); }
    @Override public void debug(String text, Object... all) { log(Level.DEBUG, text, all); }
    @Override public void debug(String text, Throwable cause) { log(Level.DEBUG, text, cause); }

    @Override public boolean isInfoEnabled() { return has(Level.INFO); }
    @Override public void info(String text) { log(Level.INFO, text, (Object[]) null); }
    @Override public void info(String text, Object argument) { log(Level.INFO, text, argument); }
    @Override public void info(String text, Object first, Object second) { log(Level.INFO, text, first, second); }
    @Override public void info(String text, Object... all) { log(Level.INFO, text, all); }
    @Override public void info(String text, Throwable cause) { log(Level.INFO, text, cause); }

    @Override public boolean isWarnEnabled() { return has(Level.WARN); }
    @Override public void warn(String text) { log(Level.WARN, text, (Object[]) null); }
    @Override public void warn(String text, Object argument) { log(Level.WARN, text, argument); }
    @Override public void warn(String text, Object first, Object second) { log(Level.WARN, text, first, second); }
    @Override public void warn(String text, Object... all) { log(Level.WARN, text, all); }
    @Override public void warn(String text, Throwable cause) { log(Level.WARN, text, cause); }

    @Override public boolean isErrorEnabled() { return has(Level.ERROR); }
    @Override public void error(String text) { log(Level.ERROR, text, (Object[]) null); }
    @Override public void error(String text, Object argument) { log(Level.ERROR, text, argument); }
    @Override public void error(String text, Object first, Object second) { log(Level.ERROR, text, first, second); }
    @Override public void error(String text, Object... all) { log(Level.ERROR, text, all); }
    @Override public void error(String text, Throwable cause) { log(Level.ERROR, text, cause); }
}

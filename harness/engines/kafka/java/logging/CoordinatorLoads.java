package fencepost.kafka;

import fencepost.core.Simulation;
import fencepost.launcher.Driver;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reports the loads of coordinators to `coordinator_loads.py`. No message or file shows one, so this reads their log lines.
 * If a release words those differently, a fault that waits for a load is never injected. No rule depends on the reports.
 */
final class CoordinatorLoads {
    private static final int REPORTING_HOST = 65_022;
    static final Set<String> LOGGERS = Set.of("CoordinatorRuntime", "GroupMetadataManager", "TransactionStateManager");
    private static final Pattern LINE = Pattern.compile(
        "(?:(?<begun>Scheduling loading|Loading transaction)|(?<ended>Finished loading (?:of |offsets)|Completed loading)|Scheduling unloading)"
            + "[a-z ]* (?<partition>__[a-z_]+-\\d+)");

    private CoordinatorLoads() {}

    static void take(String line) {
        Matcher found = LINE.matcher(line);
        if (!found.find()) return;
        String step = found.group("begun") != null ? "begun" : found.group("ended") != null ? "ended" : "unloaded";
        String report = "[" + Simulation.process().host.id + ",\"" + step + "\",\"" + found.group("partition") + "\"]";
        Driver.tell(Simulation.host(REPORTING_HOST), report);
    }
}

package fencepost.kafka;

import fencepost.core.Simulation;
import fencepost.launcher.Driver;

/**
 * Reports each state that a KRaftMigrationDriver enters. It shows that only to its logger, with the arguments
 * (node id, old state, new state). `evidence/migration.py` takes the reports.
 */
final class DriverStates {
    private static final int REPORTING_HOST = 65_021;
    private static final String STATE = "org.apache.kafka.metadata.migration.MigrationDriverState";

    private DriverStates() {}

    static void take(Object[] arguments) {
        if (arguments == null || arguments.length != 3) return;
        if (arguments[2] instanceof Enum<?> state && state != arguments[1] && state.getDeclaringClass().getName().equals(STATE)) {
            Driver.tell(Simulation.host(REPORTING_HOST), "[" + arguments[0] + ",\"" + state.name() + "\"]");
            Simulation.stopEarly(); // A fault may wait for this state.
        }
    }
}

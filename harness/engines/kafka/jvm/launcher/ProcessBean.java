package fencepost.launcher;

import fencepost.core.Program;
import fencepost.core.Programs;
import java.lang.management.ManagementFactory;
import java.lang.management.RuntimeMXBean;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.util.List;

/** The RuntimeMXBean of a process of a user's program. That of the JVM has its real id, times and temporary folder. */
public final class ProcessBean {
    private ProcessBean() {}

    /** Replaces ManagementFactory.getRuntimeMXBean. */
    public static RuntimeMXBean current() {
        RuntimeMXBean ofJvm = ManagementFactory.getRuntimeMXBean();
        if (!(Programs.current() instanceof Program program)) return ofJvm;
        Class<?>[] types = {RuntimeMXBean.class};
        return (RuntimeMXBean) Proxy.newProxyInstance(ProcessBean.class.getClassLoader(), types, (_, method, arguments) -> {
            try {
                return switch (method.getName()) {
                    case "getName" -> ProcessHandle.current().pid() + "@" + InetAddress.getLocalHost().getHostName();
                    case "getStartTime" -> program.startTimeMs;
                    case "getUptime" -> program.uptimeMs();
                    case "getClassPath" -> System.getProperty("java.class.path");
                    case "getInputArguments" -> List.of();
                    default -> method.invoke(ofJvm, arguments);
                };
            } catch (InvocationTargetException failure) {
                throw failure.getCause();
            }
        });
    }
}

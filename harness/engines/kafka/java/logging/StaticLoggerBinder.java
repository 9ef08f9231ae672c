package org.slf4j.impl;

import fencepost.kafka.HostLogger;
import java.util.HashMap;
import java.util.Map;
import org.slf4j.ILoggerFactory;
import org.slf4j.Logger;

/** SLF4J 1.7 looks for a class of this name. It comes before the release's own, so that all releases log alike. */
public final class StaticLoggerBinder {
    private static final StaticLoggerBinder SINGLETON = new StaticLoggerBinder();

    private final Map<String, Logger> loggers = new HashMap<>();

    private StaticLoggerBinder() {}

    public static StaticLoggerBinder getSingleton() {
        return SINGLETON;
    }

    public ILoggerFactory getLoggerFactory() {
        return name -> loggers.computeIfAbsent(name, HostLogger::new);
    }

    public String getLoggerFactoryClassStr() {
        return HostLogger.class.getName();
    }
}

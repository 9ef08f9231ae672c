package fencepost.core;

import jdk.internal.access.SharedSecrets;

/** The hooks that concern the names of classes. They also work while the JDK starts. */
public final class Names {
    private Names() {}

    /** That early, String.hashCode would initialise ArraysSupport with a null, and then fail for each text beyond Latin-1. */
    public static int hashOf(String name) {
        if (SharedSecrets.getJavaLangAccess() != null) return name.hashCode();
        int hash = 0;
        for (int at = 0; at < name.length(); at++) hash = 31 * hash + name.charAt(at);
        return hash;
    }

    /** Returns the message of a failed cast without the JVM's last part, which names the loaders of both classes. */
    public static String withoutLoaders(String message) {
        boolean namesLoaders = message != null && message.startsWith("class ") && message.contains(" of loader ");
        return namesLoaders && message.contains(" (") ? message.substring(0, message.indexOf(" (")) : message;
    }
}

package fencepost.core;

import jdk.internal.access.SharedSecrets;

/** Hashes the names of classes, also while the JDK starts. */
public final class Names {
    private Names() {}

    /** That early, String.hashCode would initialise ArraysSupport with a null, and then fail for each text beyond Latin-1. */
    public static int hashOf(String name) {
        if (SharedSecrets.getJavaLangAccess() != null) return name.hashCode();
        int hash = 0;
        for (int at = 0; at < name.length(); at++) hash = 31 * hash + name.charAt(at);
        return hash;
    }
}

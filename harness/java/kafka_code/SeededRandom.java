package fencepost.bridge;

import java.security.*;
import java.util.Random;

/** The JVM's first source of secure random numbers, so that `UUID.randomUUID` follows the run's seed. */
public final class SeededRandom extends SecureRandomSpi {
    private static Random current = new Random();

    /** Call it before anything has made a UUID. */
    static void install() {
        Provider provider = new Provider("fencepost", "1", "seeded random numbers") { };
        provider.put("SecureRandom.seeded", SeededRandom.class.getName());
        Security.insertProviderAt(provider, 1);
    }

    /** Takes the numbers from this source from now on. Returns the former one. */
    public static Random use(Random source) {
        Random former = current;
        current = source;
        return former;
    }

    @Override protected void engineNextBytes(byte[] bytes) { current.nextBytes(bytes); }
    @Override protected void engineSetSeed(byte[] seed) { }
    @Override protected byte[] engineGenerateSeed(int length) { return new byte[length]; }
}

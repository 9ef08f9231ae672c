package fencepost.core;

/** A stream of random numbers that follows from the run's seed and from its owner's identity (SplitMix64). */
public final class Dice {
    private long state;

    public Dice(long... identity) {
        state = Simulation.seed();
        for (long part : identity) state = mix(state + part);
    }

    /** Returns a number from 0 to `bound - 1`. */
    public long below(long bound) {
        state += 0x9E3779B97F4A7C15L;
        return (mix(state) >>> 1) % bound;
    }

    public boolean oneIn(long cases) {
        return below(cases) == 0;
    }

    /** Scrambles the bits of a number. Different numbers stay different. */
    public static long mix(long bits) {
        bits = (bits ^ bits >>> 30) * 0xBF58476D1CE4E5B9L;
        bits = (bits ^ bits >>> 27) * 0x94D049BB133111EBL;
        return bits ^ bits >>> 31;
    }
}

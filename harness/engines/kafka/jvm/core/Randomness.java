package fencepost.core;

import java.security.SecureRandom;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.concurrent.ThreadLocalRandom;

/**
 * The hooks of the JDK's random numbers. A number follows from the seed, the step, and its place in that step. One
 * stream would not do, because class initialisers draw further numbers in the first run of a JVM.
 */
public final class Randomness {
    /** Values of `Random.seededInRun`. Any other is the run that has last seeded it. */
    private static final int SEEDED_BY_PROGRAM = 0;
    private static final int UNSEEDED = -1;

    private static long drawsOfInitialisers;

    private Randomness() {}

    public static long nextSeed(ThreadLocalRandom random) {
        SimulatedThread thread = Simulation.thread();
        return thread.initialisers > 0 && !Programs.isCurrent() ? Dice.mix(++drawsOfInitialisers) : inStep(++thread.draws);
    }

    public static void nextBytes(SecureRandom random, byte[] bytes) {
        long bits = rareDraw();
        for (int index = 0; index < bytes.length; index++) bytes[index] = (byte) Dice.mix(bits + index);
    }

    public static void seed(SplittableRandom unseeded) {
        if (!Simulation.isSimulated()) return;
        unseeded.seed = rareDraw();
        unseeded.gamma = rareDraw() | 1;
    }

    public static void markUnseeded(Random random) {
        random.seededInRun = UNSEEDED;
    }

    public static void markSeeded(Random random, long seed) {
        random.seededInRun = SEEDED_BY_PROGRAM;
    }

    /** A static Random outlives a run, so each run seeds it at its first use. */
    public static void seedForThisRun(Random random, int bits) {
        if (random.seededInRun == SEEDED_BY_PROGRAM || random.seededInRun == Simulation.run() || !Simulation.isSimulated()) return;
        random.setSeed(rareDraw());
        random.seededInRun = Threads.isInitialisingClass() ? UNSEEDED : Simulation.run();
    }

    /** All objects have the same identity hash, so hash tables of enums would be lists. */
    public static int hashOf(Enum<?> constant) {
        return constant.name().hashCode();
    }

    /**
     * Returns a number for a use so rare that it can follow from the stack too. So a library that draws once in a JVM
     * does not move the other draws of its step.
     */
    private static long rareDraw() {
        // Each compiler numbers lambdas in its own way, and a class that is only recompiled must draw the same.
        List<String> methods = StackWalker.getInstance()
            .walk(frames -> frames.map(StackWalker.StackFrame::getMethodName).filter(name -> !name.startsWith("lambda$")).toList());
        if (methods.contains("<clinit>") && Threads.isInitialisingClass()) return Dice.mix(++drawsOfInitialisers);
        return inStep(((long) methods.hashCode() << Integer.SIZE) - Simulation.thread().rareDraws.merge(methods.hashCode(), 1, Integer::sum));
    }

    private static long inStep(long place) {
        return Dice.mix(Dice.mix(Simulation.seed() + Simulation.steps()) + place);
    }
}

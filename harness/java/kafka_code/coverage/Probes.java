package org.jacoco.core.internal.analysis; // JaCoCo's public interface tells only of whole lines.

import java.util.*;
import java.util.concurrent.atomic.AtomicInteger;
import org.jacoco.core.internal.flow.*;
import org.objectweb.asm.tree.*;

/** Where JaCoCo puts its probes into the methods of a class. It numbers them through the whole class. */
public final class Probes {
    private record Range(int first, int end) { }

    private final Map<MethodNode, Range> ranges = new HashMap<>();

    public Probes(ClassNode type) {
        int next = 0;
        for (MethodNode method : type.methods) {
            LabelFlowAnalyzer.markLabels(method);
            int first = next;
            next = analyse(method, first, new InstructionsBuilder(null));
            ranges.put(method, new Range(first, next));
        }
    }

    public int count() {
        return ranges.values().stream().mapToInt(Range::end).max().orElse(0);
    }

    /** Returns for each instruction the probes of which any one shows that it has run. */
    public Map<AbstractInsnNode, BitSet> of(MethodNode method) {
        Range range = ranges.get(method);
        Map<AbstractInsnNode, BitSet> found = new HashMap<>();
        method.instructions.forEach(node -> found.put(node, new BitSet()));
        for (int probe = range.first; probe < range.end; probe++) {
            boolean[] hits = new boolean[range.end];
            hits[probe] = true;
            var builder = new InstructionsBuilder(hits);
            analyse(method, range.first, builder);
            for (var entry : builder.getInstructions().entrySet())
                if (entry.getValue().getInstructionCounter().getCoveredCount() > 0) found.get(entry.getKey()).set(probe);
        }
        return found;
    }

    /** Returns the number after the method's last probe. */
    private static int analyse(MethodNode method, int first, InstructionsBuilder builder) {
        var next = new AtomicInteger(first);
        var analyser = new MethodAnalyzer(builder);
        analyser.accept(method, new MethodProbesAdapter(analyser, next::getAndIncrement));
        return next.get();
    }
}

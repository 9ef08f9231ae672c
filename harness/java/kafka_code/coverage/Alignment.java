package fencepost.coverage;

import static org.objectweb.asm.Opcodes.GOTO;

import java.util.*;
import java.util.function.BiConsumer;

/**
 * Pairs the instructions of a method with those of its baseline, and finds the changed ones on each side.
 *
 * <p>Whole lines are paired first, and then the instructions between them. A pair is still a change if it uses
 * another variable, or jumps to another place.
 */
final class Alignment {
    /** One build's method. `partners` has for each instruction its number on the other side, or -1. */
    static final class Side {
        final Body body;
        final Variables variables;
        final int[] partners;
        final BitSet changed = new BitSet();

        Side(Body body) {
            this.body = body;
            variables = new Variables(body);
            partners = new int[body.size()];
            Arrays.fill(partners, -1);
            changed.set(0, body.size());
        }

        /** Returns the first paired instruction to which the code from here on leads, or -1. */
        private int destination(int at) {
            for (int steps = body.size(); steps > 0 && at < body.size(); steps--) {
                if (body.code.get(at).getOpcode() == GOTO) at = body.targets(at).get("");
                else if (partners[at] < 0) at++;
                else return at;
            }
            return -1;
        }

        /** Returns where each line begins, and the method's end. */
        private List<Integer> lineStarts() {
            List<Integer> starts = new ArrayList<>();
            for (int at = 0; at < body.size(); at++)
                if (at == 0 || !body.lines.get(at).equals(body.lines.get(at - 1))) starts.add(at);
            starts.add(body.size());
            return starts;
        }

        private List<String> lineTexts(List<Integer> starts) {
            List<String> texts = new ArrayList<>();
            for (int line = 0; line + 1 < starts.size(); line++) {
                var text = new StringBuilder();
                for (int at = starts.get(line); at < starts.get(line + 1); at++) text.append(body.texts.get(at)).append(body.lambdaText(at)).append('\n');
                texts.add(text.toString());
            }
            return texts;
        }
    }

    /** Beyond this, the table of two sequences needs too much memory, and all between their common ends is changed. */
    private static final long MOST_CELLS = 16_000_000;

    private final Side own, other;

    private Alignment(Side own, Side other) {
        this.own = own;
        this.other = other;
    }

    static void align(Side own, Side other) {
        var alignment = new Alignment(own, other);
        alignment.pairLines();
        alignment.pairBetweenLines();
        alignment.compareVariables();
        alignment.compareTargets();
    }

    private void pairLines() {
        List<Integer> starts = own.lineStarts(), otherStarts = other.lineStarts();
        pairEqual(own.lineTexts(starts), other.lineTexts(otherStarts), (line, otherLine) -> {
            for (int at = starts.get(line); at < starts.get(line + 1); at++) pair(at, otherStarts.get(otherLine) + at - starts.get(line));
        });
    }

    private void pairBetweenLines() {
        for (int first = 0, end; first < own.body.size(); first = end + 1) {
            for (end = first; end < own.body.size() && own.partners[end] < 0; ) end++;
            int from = first, otherFrom = first == 0 ? 0 : own.partners[first - 1] + 1;
            int otherEnd = end == own.body.size() ? other.body.size() : own.partners[end];
            pairEqual(own.body.texts.subList(from, end), other.body.texts.subList(otherFrom, otherEnd),
                (at, otherAt) -> pair(from + at, otherFrom + otherAt));
        }
    }

    private void pair(int at, int otherAt) {
        own.partners[at] = otherAt;
        other.partners[otherAt] = at;
        own.changed.clear(at);
        other.changed.clear(otherAt);
    }

    /** Reports the positions of a longest common subsequence. */
    private static void pairEqual(List<String> left, List<String> right, BiConsumer<Integer, Integer> pair) {
        int first = 0, end = left.size(), otherEnd = right.size();
        for (; first < end && first < otherEnd && left.get(first).equals(right.get(first)); first++) pair.accept(first, first);
        while (first < end && first < otherEnd && left.get(end - 1).equals(right.get(otherEnd - 1))) pair.accept(--end, --otherEnd);
        int rows = end - first, columns = otherEnd - first;
        if ((long) rows * columns > MOST_CELLS) return;
        int[][] longest = new int[rows + 1][columns + 1];
        for (int row = rows - 1; row >= 0; row--)
            for (int column = columns - 1; column >= 0; column--)
                longest[row][column] = left.get(first + row).equals(right.get(first + column))
                    ? longest[row + 1][column + 1] + 1 : Math.max(longest[row + 1][column], longest[row][column + 1]);
        for (int row = 0, column = 0; row < rows && column < columns; ) {
            if (left.get(first + row).equals(right.get(first + column))) pair.accept(first + row++, first + column++);
            else if (longest[row + 1][column] >= longest[row][column + 1]) row++;
            else column++;
        }
    }

    /** Two variables are the same if they are the same parameter, or if their first paired writes are one pair. */
    private void compareVariables() {
        Map<Object, Object> same = new HashMap<>();
        boolean hasSameSignature = own.body.method.desc.equals(other.body.method.desc)
            && own.variables.parameters.size() == other.variables.parameters.size();
        for (int index = 0; index < own.variables.parameters.size(); index++) {
            int otherIndex = hasSameSignature ? index : formerParameter(index);
            if (otherIndex >= 0) same.put(own.variables.parameters.get(index), other.variables.parameters.get(otherIndex));
        }
        for (int at = 0; at < own.body.size(); at++) {
            if (own.partners[at] < 0 || !Variables.isWrite(own.body.code.get(at))) continue;
            Object otherVariable = other.variables.at(own.partners[at]);
            if (!same.containsValue(otherVariable)) same.putIfAbsent(own.variables.at(at), otherVariable);
        }
        for (int at = 0; at < own.body.size(); at++)
            if (own.partners[at] >= 0 && same.get(own.variables.at(at)) != other.variables.at(own.partners[at])) mark(at);
    }

    /** Finds a parameter of a changed signature by its name. Without names, it must be the only one of its type. */
    private int formerParameter(int index) {
        String name = own.variables.parameterNames.get(index);
        if (name != null) return other.variables.parameterNames.indexOf(name);
        var type = own.variables.parameterTypes.get(index);
        return own.variables.onlyParameterOf(type) < 0 ? -1 : other.variables.onlyParameterOf(type);
    }

    private void compareTargets() {
        for (int at = 0; at < own.body.size(); at++) {
            if (own.partners[at] < 0) continue;
            Map<String, Integer> targets = own.body.targets(at), otherTargets = other.body.targets(own.partners[at]);
            Set<String> cases = new TreeSet<>(targets.keySet());
            cases.addAll(otherTargets.keySet());
            for (String label : cases) {
                int target = targets.getOrDefault(label, targets.get("")), otherTarget = otherTargets.getOrDefault(label, otherTargets.get(""));
                int destination = own.destination(target);
                if ((destination < 0 ? -1 : own.partners[destination]) == other.destination(otherTarget)) continue;
                mark(at);
                own.changed.set(target);
            }
        }
    }

    private void mark(int at) {
        own.changed.set(at);
        other.changed.set(own.partners[at]);
    }
}

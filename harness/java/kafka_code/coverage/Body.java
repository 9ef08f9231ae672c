package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import java.util.*;
import java.util.stream.*;
import org.objectweb.asm.Handle;
import org.objectweb.asm.tree.*;

/**
 * The instructions of one method, numbered from 0, in a form that two builds can be compared in.
 *
 * <p>An instruction's text has its constants, but nothing that an edit elsewhere shifts: no line, no slot of a variable,
 * no target of a jump, and no number of a lambda. {@link Alignment} compares variables and targets.
 */
final class Body {
    private static final Set<String> OF_OBJECT = Set.of("toString()Ljava/lang/String;", "hashCode()I",
        "equals(Ljava/lang/Object;)Z", "getClass()Ljava/lang/Class;");

    final Build build;
    final ClassNode type;
    final MethodNode method;
    final List<AbstractInsnNode> code = new ArrayList<>();
    final List<Integer> lines = new ArrayList<>();
    /** The text of each instruction, without and with the handlers around it. */
    final List<String> operations = new ArrayList<>(), texts = new ArrayList<>();
    /** By the instruction that creates each. */
    final Map<Integer, Body> lambdas = new TreeMap<>();
    private final Map<AbstractInsnNode, Integer> positions = new HashMap<>();

    /** The body that creates this lambda, or null. */
    private final Body enclosing;

    Body(Build build, ClassNode type, MethodNode method) {
        this(build, type, method, null);
    }

    private Body(Build build, ClassNode type, MethodNode method, Body enclosing) {
        this.enclosing = enclosing;
        this.build = build;
        this.type = type;
        this.method = method;
        int line = 0;
        for (AbstractInsnNode node : method.instructions) {
            positions.put(node, code.size());
            if (node instanceof LineNumberNode number) line = number.line;
            if (node.getOpcode() < 0 || dependsOnCompiler(node)) continue;
            code.add(node);
            lines.add(line);
        }
        for (int at = 0; at < size(); at++) {
            operations.add(text(at));
            texts.add(operations.get(at) + handlers(at));
        }
    }

    static boolean isLambda(MethodNode method) {
        return (method.access & ACC_SYNTHETIC) != 0 && (method.name.startsWith("lambda$") || method.name.startsWith("$anonfun$"));
    }

    /** Returns the method's name in the source. For a lambda, it is that of the method around it. */
    String sourceName() {
        return enclosing == null || Scala.hasCompiled(type) ? sourceName(type, method.name) : enclosing.sourceName();
    }

    static String sourceName(ClassNode type, String method) {
        return Scala.hasCompiled(type) ? Scala.sourceName(method) : method;
    }

    boolean isInitialiser() {
        return method.name.equals("<clinit>");
    }

    int size() {
        return code.size();
    }

    /** Returns the number of an instruction, or of the one after a label. */
    int position(AbstractInsnNode node) {
        return positions.get(node);
    }

    /** Returns where an instruction can jump to, by the case of a switch. Its default, and a plain jump, have "". */
    Map<String, Integer> targets(int at) {
        Map<String, Integer> targets = new TreeMap<>();
        if (code.get(at) instanceof JumpInsnNode jump) {
            targets.put("", position(jump.label));
        } else if (code.get(at) instanceof TableSwitchInsnNode table) {
            addCases(targets, at, IntStream.rangeClosed(table.min, table.max).boxed().toList(), table.labels, table.dflt);
        } else if (code.get(at) instanceof LookupSwitchInsnNode lookup) {
            addCases(targets, at, lookup.keys, lookup.labels, lookup.dflt);
        }
        return targets;
    }

    /** Returns a text that two methods share only if they are the same, with their lambdas. */
    String exactText() {
        return IntStream.range(0, size())
            .mapToObj(at -> texts.get(at) + " " + Variables.slot(code.get(at)) + targets(at) + lambdaText(at))
            .collect(Collectors.joining("\n"))
            + method.tryCatchBlocks.stream().map(block -> position(block.handler)).toList();
    }

    String lambdaText(int at) {
        return lambdas.containsKey(at) ? lambdas.get(at).method.desc + lambdas.get(at).exactText() : "";
    }

    private void addCases(Map<String, Integer> targets, int at, List<Integer> keys, List<LabelNode> labels, LabelNode otherwise) {
        Map<Integer, String> names = enumCases(at);
        targets.put("", position(otherwise));
        for (int index = 0; index < keys.size(); index++)
            if (labels.get(index) != otherwise)
                targets.put(names.getOrDefault(keys.get(index), keys.get(index).toString()), position(labels.get(index)));
    }

    /** Compilers differ in casts to Object, in the order of captured values, and in whether an enum's switch has a table. */
    private boolean dependsOnCompiler(AbstractInsnNode node) {
        if (node.getOpcode() == CHECKCAST && ((TypeInsnNode) node).desc.equals("java/lang/Object")) return true;
        if (isSwitchTable(node) || (node.getOpcode() == IALOAD && isOrdinal(node.getPrevious()) && isSwitch(node.getNext()))) return true;
        for (int ahead = 0; ahead < 2 && Variables.slot(node) >= 0 && node.getNext() != null; ahead++) node = node.getNext();
        return node.getOpcode() == PUTFIELD && ((FieldInsnNode) node).name.matches("(this|val)\\$.*");
    }

    /** Returns the names of the cases of a switch over an enum. They are ordinals, or numbers in a synthetic class's table. */
    private Map<Integer, String> enumCases(int at) {
        Map<Integer, String> names = new HashMap<>();
        if (at == 0 || !isOrdinal(code.get(at - 1))) return names;
        AbstractInsnNode before = code.get(at).getPrevious();
        if (before.getOpcode() != IALOAD) {
            ClassNode constants = build.type(((MethodInsnNode) code.get(at - 1)).owner);
            if (constants != null) constants.fields.stream().filter(field -> (field.access & ACC_ENUM) != 0).forEach(field -> names.put(names.size(), field.name));
            return names;
        }
        while (before != null && !isSwitchTable(before)) before = before.getPrevious();
        ClassNode tables = before == null ? null : build.type(((FieldInsnNode) before).owner);
        MethodNode filling = tables == null ? null : Build.method(tables, "<clinit>", "()V");
        if (filling == null) return names;
        for (AbstractInsnNode node : filling.instructions) {
            if (!isSwitchTable(node) || !((FieldInsnNode) node).name.equals(((FieldInsnNode) before).name)) continue;
            if (node.getNext() instanceof FieldInsnNode constant) {
                AbstractInsnNode number = constant.getNext().getNext();
                names.put(number instanceof IntInsnNode push ? push.operand : number.getOpcode() - ICONST_0, constant.name);
            }
        }
        return names;
    }

    static boolean isSwitchTable(AbstractInsnNode node) {
        return node instanceof FieldInsnNode field && field.getOpcode() == GETSTATIC && field.name.startsWith("$SwitchMap$");
    }

    private static boolean isSwitch(AbstractInsnNode node) {
        return node instanceof TableSwitchInsnNode || node instanceof LookupSwitchInsnNode;
    }

    private static boolean isOrdinal(AbstractInsnNode node) {
        return node instanceof MethodInsnNode call && call.name.equals("ordinal");
    }

    /** Returns the exceptions that are caught at an instruction, and those whose handler begins there. */
    private String handlers(int at) {
        var words = new StringBuilder();
        for (TryCatchBlockNode block : method.tryCatchBlocks) {
            if (position(block.start) <= at && at < position(block.end)) words.append(" try ").append(block.type);
            if (position(block.handler) == at) words.append(" catch ").append(block.type);
        }
        return words.toString();
    }

    private String text(int at) {
        AbstractInsnNode node = code.get(at);
        String opcode = node.getOpcode() + " ";
        if (isSwitch(node)) return "switch";
        if (node instanceof FieldInsnNode field) return opcode + field.owner + "." + field.name + field.desc;
        if (node instanceof MethodInsnNode call) {
            // Scala's compiler calls a lambda directly from its adapter, and where it has inlined the lambda's caller.
            MethodNode callee = call.owner.equals(type.name) ? Build.method(type, call.name, call.desc) : null;
            if (callee != null && isLambda(callee)) return addLambda(at, callee);
            String name = callee != null && Scala.hasCompiled(type) ? Scala.withoutNumber(call.name) : call.name;
            // Compilers differ in the class on which they call a method of Object.
            boolean isVirtual = node.getOpcode() == INVOKEVIRTUAL || node.getOpcode() == INVOKEINTERFACE;
            return (isVirtual && OF_OBJECT.contains(call.name + call.desc) ? "" : opcode + call.owner) + "." + name + call.desc;
        }
        if (node instanceof InvokeDynamicInsnNode site) {
            List<String> arguments = Stream.of(site.bsmArgs).map(value -> argument(at, value)).toList();
            // What a lambda captures is compared where it is loaded, and where the lambda uses it.
            String signature = lambdas.containsKey(at) ? site.desc.substring(site.desc.indexOf(')')) : site.desc;
            return site.bsm.getName() + " " + site.name + signature + arguments;
        }
        return switch (node) {
            case LdcInsnNode constant -> opcode + constant.cst.getClass().getSimpleName() + " " + constant.cst;
            case TypeInsnNode typed -> opcode + typed.desc;
            case IntInsnNode number -> opcode + number.operand;
            case IincInsnNode increment -> opcode + increment.incr;
            case MultiANewArrayInsnNode array -> opcode + array.desc + array.dims;
            default -> opcode;
        };
    }

    private String argument(int at, Object value) {
        if (!(value instanceof Handle handle)) return value.toString();
        MethodNode target = handle.getOwner().equals(type.name) ? Build.method(type, handle.getName(), handle.getDesc()) : null;
        if (target == null || !isLambda(target))
            return (OF_OBJECT.contains(handle.getName() + handle.getDesc()) ? "" : handle.getOwner()) + "." + handle.getName() + handle.getDesc();
        return addLambda(at, target);
    }

    /** Returns the instruction's text. A lambda of Scala can lead back to itself. */
    private String addLambda(int at, MethodNode lambda) {
        int depth = 0;
        for (Body outer = this; outer != null; outer = outer.enclosing, depth++)
            if (outer.method == lambda) return "enclosing lambda " + depth;
        lambdas.put(at, new Body(build, type, lambda, this));
        return "lambda";
    }
}

package fencepost.coverage;

import static org.objectweb.asm.Opcodes.*;

import java.util.*;
import org.objectweb.asm.tree.*;

/** Finds the code that reads a static field. An initialiser runs whenever its class is used, which tests nothing. */
final class Readers {
    private Readers() { }

    /** Returns the names of the fields that an instruction of a class's initialiser helps to set or fill. */
    static Set<String> fieldsSetBy(Body initialiser, Statements statements, int at) {
        Set<String> fields = new TreeSet<>();
        for (; fields.isEmpty() && at < initialiser.size(); at = statements.around(at).last() + 1) {
            Statements.Statement statement = statements.around(at);
            boolean stores = initialiser.code.get(statement.last()).getOpcode() == PUTSTATIC;
            if (!stores && !statements.hasEffect(statement)) continue;
            statement.all().mapToObj(initialiser.code::get).forEach(node -> {
                if (node instanceof FieldInsnNode field && field.owner.equals(initialiser.type.name)
                    && field.getOpcode() == (stores ? PUTSTATIC : GETSTATIC)) fields.add(field.name);
            });
        }
        return fields;
    }

    /** Returns the probes, each as CLASS:NUMBER, that show a read of a field for more than a message. */
    static Set<String> probesOf(Build build, ClassNode type, String field) {
        Set<String> probes = new TreeSet<>();
        collect(build, type, field, new HashSet<>(), probes);
        return probes;
    }

    private static void collect(Build build, ClassNode owner, String name, Set<String> seen, Set<String> probes) {
        if (!seen.add(owner.name + "." + name)) return;
        boolean isPrivate = owner.fields.stream().anyMatch(field -> field.name.equals(name) && (field.access & ACC_PRIVATE) != 0);
        for (ClassNode type : build.typesWithText(isPrivate ? owner.name.split("\\$")[0] : "", name)) {
            for (MethodNode method : type.methods) {
                // The compiler lists an enum's constants in synthetic methods and classes.
                if (((type.access | method.access) & ACC_SYNTHETIC) != 0 && !Body.isLambda(method)) continue;
                List<AbstractInsnNode> reads = Arrays.stream(method.instructions.toArray()).filter(node -> node instanceof FieldInsnNode field
                    && field.getOpcode() == GETSTATIC && field.name.equals(name) && build.inherits(field.owner, owner.name)).toList();
                if (reads.isEmpty()) continue;
                var body = new Body(build, type, method);
                var statements = new Statements(body, new Variables(body));
                Map<AbstractInsnNode, BitSet> ofMethod = build.probes(type).of(method);
                for (AbstractInsnNode read : reads) {
                    if (statements.onlyLogsOrThrows(body.position(read))) continue;
                    if (body.isInitialiser())
                        fieldsSetBy(body, statements, body.position(read)).forEach(next -> collect(build, type, next, seen, probes));
                    else ofMethod.get(read).stream().forEach(probe -> probes.add(type.name + ":" + probe));
                }
            }
        }
    }
}

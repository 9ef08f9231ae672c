package fencepost.coverage;

import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.jacoco.core.analysis.*;
import org.jacoco.core.data.*;
import org.jacoco.core.internal.analysis.Probes;
import org.jacoco.core.internal.data.CRC64;
import org.jacoco.report.*;
import org.jacoco.report.html.HTMLFormatter;

/**
 * Writes JaCoCo's data and HTML into a folder. The arguments are that folder, a title, and the folder with the sources.
 *
 * <p>The input has the class path, then a row for each class: its name, and its probes as {@link Agent} gives them.
 * The output has a row for each package: its name, its branches that ran, and all its branches.
 */
public final class Report {
    public static void main(String[] arguments) throws IOException {
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var build = new Build(in.readLine());
        var store = new ExecutionDataStore();
        var coverage = new CoverageBuilder();
        var analyser = new Analyzer(store, coverage);
        for (String row; (row = in.readLine()) != null; ) {
            String[] fields = row.split("\t", -1);
            byte[] bytes = build.bytes(fields[0]);
            boolean[] hits = new boolean[new Probes(build.type(fields[0])).count()];
            BitSet.valueOf(HexFormat.of().parseHex(fields[1])).stream().forEach(probe -> hits[probe] = true);
            if (!fields[1].isEmpty()) store.put(new ExecutionData(CRC64.classId(bytes), fields[0], hits));
            analyser.analyzeClass(bytes, fields[0]);
        }
        var folder = new File(arguments[0]);
        try (var data = new BufferedOutputStream(new FileOutputStream(new File(folder, "jacoco.exec")))) {
            store.accept(new ExecutionDataWriter(data));
        }
        IReportVisitor html = new HTMLFormatter().createVisitor(new FileMultiReportOutput(folder));
        html.visitInfo(List.of(), store.getContents());
        IBundleCoverage bundle = coverage.getBundle(arguments[1]);
        html.visitBundle(bundle, new DirectorySourceFileLocator(new File(arguments[2]), "UTF-8", 4));
        html.visitEnd();
        for (IPackageCoverage ofPackage : bundle.getPackages()) {
            ICounter branches = ofPackage.getBranchCounter();
            System.out.println(ofPackage.getName() + "/\t" + branches.getCoveredCount() + "\t" + branches.getTotalCount());
        }
    }
}

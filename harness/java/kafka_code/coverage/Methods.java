package fencepost.coverage;

import java.io.*;
import java.nio.charset.StandardCharsets;

/** Prints the names of the methods of some classes. The input has a class path, then the classes. */
public final class Methods {
    public static void main(String[] arguments) throws IOException {
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var out = new PrintWriter(System.out, false, StandardCharsets.UTF_8);
        var build = new Build(in.readLine());
        in.lines().forEach(name -> build.type(name).methods.forEach(method -> out.println(Body.sourceName(build.type(name), method.name))));
        out.flush();
    }
}

package fencepost.patcher;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.attribute.ModuleAttribute;
import java.lang.classfile.attribute.ModuleExportInfo;
import java.lang.classfile.attribute.ModuleHashesAttribute;
import java.lang.classfile.attribute.ModulePackagesAttribute;
import java.lang.constant.PackageDesc;
import java.net.URI;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.spi.ToolProvider;
import java.util.stream.Stream;
import java.util.zip.Deflater;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;

/**
 * JdkLinker PATCH FOLDER: links the modules of the running JDK, with the classes of the jar PATCH in java.base, into
 * FOLDER/image/lib/modules. A JVM with --patch-module uses no AOT cache, so it needs that file instead.
 */
public final class JdkLinker {
    private static final String BASE = "java.base";
    private static final String DESCRIPTOR = "module-info.class";
    /** jlink has added these to the running JDK, and adds them again. */
    private static final Pattern GENERATED =
        Pattern.compile("jdk/internal/module/SystemModules[$].*|java/lang/invoke/BoundMethodHandle[$]Species_(?!L[.]).*");

    private JdkLinker() {}

    public static void main(String[] arguments) throws IOException {
        Path jars = Files.createDirectories(Path.of(arguments[1], "jars"));
        List<String> modules = ModuleLayer.boot().modules().stream().map(Module::getName).sorted().toList();
        try (FileSystem patch = FileSystems.newFileSystem(Path.of(arguments[0]))) {
            for (String module : modules) {
                Map<String, Path> files = filesIn(FileSystems.getFileSystem(URI.create("jrt:/")).getPath("/modules", module));
                if (module.equals(BASE)) files.putAll(filesIn(patch.getPath("/")));
                pack(files, jars.resolve(module + ".jar"), module.equals(BASE));
            }
        }
        String[] options = {"--module-path", jars.toString(), "--add-modules", String.join(",", modules), "--output", arguments[1] + "/image"};
        System.exit(ToolProvider.findFirst("jlink").orElseThrow().run(System.out, System.err, options));
    }

    private static Map<String, Path> filesIn(Path folder) throws IOException {
        Map<String, Path> files = new TreeMap<>();
        try (Stream<Path> all = Files.walk(folder)) {
            all.filter(Files::isRegularFile).forEach(file -> files.put(folder.relativize(file).toString(), file));
        }
        files.keySet().removeIf(GENERATED.asMatchPredicate());
        return files;
    }

    private static void pack(Map<String, Path> files, Path file, boolean isBase) throws IOException {
        try (ZipOutputStream jar = new ZipOutputStream(new BufferedOutputStream(Files.newOutputStream(file)))) {
            jar.setLevel(Deflater.NO_COMPRESSION);
            for (Map.Entry<String, Path> entry : files.entrySet()) {
                byte[] bytes = Files.readAllBytes(entry.getValue());
                jar.putNextEntry(new ZipEntry(entry.getKey()));
                jar.write(entry.getKey().equals(DESCRIPTOR) ? changedDescriptor(bytes, isBase) : bytes);
            }
        }
    }

    /** Drops the hashes of the original modules, and lets java.base export the runtime. */
    private static byte[] changedDescriptor(byte[] original, boolean isBase) {
        ClassFile files = ClassFile.of();
        return files.transformClass(files.parse(original), (type, part) -> {
            switch (part) {
                case ModuleHashesAttribute _ -> { }
                case ModulePackagesAttribute _ when isBase -> { } // jlink then lists the jar's packages
                case ModuleAttribute module when isBase -> {
                    List<ModuleExportInfo> exports = new ArrayList<>(module.exports());
                    exports.add(ModuleExportInfo.of(PackageDesc.of("fencepost.core"), 0));
                    type.with(ModuleAttribute.of(
                        module.moduleName(), module.moduleFlagsMask(), module.moduleVersion().orElse(null),
                        module.requires(), exports, module.opens(), module.uses(), module.provides()));
                }
                default -> type.with(part);
            }
        });
    }
}

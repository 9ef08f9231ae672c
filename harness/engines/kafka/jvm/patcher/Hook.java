package fencepost.patcher;

import java.util.List;

/**
 * One change of a method of the JDK, after which that method calls the runtime. A method may have several.
 *
 * @param owner the internal name of the JDK's class
 * @param method the method's name and the beginning of its descriptor; every overload that fits is changed. For `USED`
 *     and `CALLED`, a member that the class uses, as in "java/lang/Thread.currentThread"
 * @param target the runtime's class and static method, as in "Threads.isAlive"
 */
record Hook(String owner, String method, Kind kind, String target) {
    enum Kind {
        /** The target replaces the method. It gets `this` and the arguments. */
        ALWAYS,
        /** Like ALWAYS, but only in a simulated thread. */
        IF_SIMULATED,
        /** Like ALWAYS, but only in a process of a user's program. */
        IF_PROGRAM,
        /** Like ALWAYS, but only if `this` is a Thread that simulated code has started. */
        IF_FACADE,
        /** Like ALWAYS, but only if `this` is the common ForkJoinPool, and a simulated server or client uses it. */
        IF_COMMON_POOL,
        /** The target is called first, with `this` and the arguments. */
        BEFORE,
        /** The target is called last, with `this` and the arguments. */
        AFTER,
        /** The target gets the first argument, and returns the one to use instead. */
        ARGUMENT,
        /** The target gets the result, and returns the one to use instead. */
        RESULT,
        /** The same, but `this` and the arguments follow the result. */
        OUTCOME,
        /** A simulated thread that calls the method ends the run. The target is the words for what it tried. */
        ESCAPE,
        /** The same, but only in a process of a user's program. */
        ESCAPE_OF_PROGRAM,
        /** The same, but only in any other process. Its files are on a simulated disk. */
        ESCAPE_OF_OTHERS,
        /** The target gets the value of each read or call of the member, and returns the one to use instead. */
        USED,
        /** The target replaces each call of the member. It gets the receiver, if there is one, and the arguments. */
        CALLED,
        /** A simulated thread does not give way inside the method, because real threads take the same monitor. */
        PINNED
    }

    private static final String SYSTEM_CALLS = "sun/nio/fs/UnixNativeDispatcher";
    private static final String CHANNEL_CALLS = "sun/nio/ch/UnixFileDispatcherImpl";
    private static final String POOL = "java/util/concurrent/ForkJoinPool";
    private static final String POOL_TASK = "java/util/concurrent/ForkJoinTask";
    private static final String POOL_TIMER = "java/util/concurrent/DelayScheduler";
    private static final String FUTURE = "java/util/concurrent/CompletableFuture";
    private static final String THREAD_FACTORY = "java/util/concurrent/Executors$DefaultThreadFactory";

    static final List<Hook> ALL = List.of(
        // Threads
        new Hook("java/lang/VirtualThread", "schedule(", Kind.ALWAYS, "Threads.schedule"),
        new Hook("java/lang/VirtualThread", "unblockVirtualThreads(", Kind.ALWAYS, "Threads.leaveUnblockingToScheduler"),
        new Hook("java/lang/VirtualThread", "parkOnCarrierThread(", Kind.ALWAYS, "Threads.parkWhilePinned"),
        new Hook("java/lang/Thread", "alive(", Kind.IF_FACADE, "Threads.isAlive"),
        new Hook("java/lang/Thread", "threadState(", Kind.IF_FACADE, "Threads.stateOf"),
        new Hook("java/lang/Thread", "interrupt(", Kind.IF_FACADE, "Threads.interrupt"),
        new Hook("java/lang/Thread", "isInterrupted(", Kind.IF_FACADE, "Threads.isInterrupted"),
        new Hook("java/lang/Thread", "getStackTrace(", Kind.IF_FACADE, "Threads.stackOf"),
        new Hook("java/util/concurrent/locks/LockSupport", "unpark(", Kind.ARGUMENT, "Threads.behind"),
        new Hook("jdk/internal/ref/CleanerImpl$CleanableList", "insert(", Kind.PINNED, null),
        new Hook("jdk/internal/ref/CleanerImpl$CleanableList", "remove(", Kind.PINNED, null),
        new Hook("jdk/internal/ref/Cleaner", "add(", Kind.PINNED, null),
        new Hook("jdk/internal/ref/Cleaner", "remove(", Kind.PINNED, null),
        // Fork-join pools. They recognise their workers by the class of the facade.
        new Hook(POOL, "java/lang/Thread.currentThread", Kind.CALLED, "Threads.currentThread"),
        new Hook(POOL_TASK, "java/lang/Thread.currentThread", Kind.CALLED, "Threads.currentThread"),
        new Hook(FUTURE, "java/lang/Thread.currentThread", Kind.CALLED, "Threads.currentThread"),
        new Hook(POOL, "jdk/internal/misc/Unsafe.park", Kind.CALLED, "Pools.park"),
        new Hook(POOL, "jdk/internal/misc/Unsafe.unpark", Kind.CALLED, "Pools.unpark"),
        new Hook(POOL_TIMER, "jdk/internal/misc/Unsafe.park", Kind.CALLED, "Pools.park"),
        new Hook(POOL_TIMER, "jdk/internal/misc/Unsafe.unpark", Kind.CALLED, "Pools.unpark"),
        new Hook(POOL, "java/util/concurrent/ThreadLocalRandom.getProbe", Kind.USED, "Pools.probe"),
        new Hook(POOL, "java/util/concurrent/ThreadLocalRandom.nextSecondarySeed", Kind.USED, "Pools.probe"),
        new Hook(POOL, POOL + ".common", Kind.USED, "Pools.common"),
        new Hook(POOL_TASK, POOL + ".common", Kind.USED, "Pools.common"),
        new Hook(FUTURE, FUTURE + ".ASYNC_POOL", Kind.USED, "Pools.common"),
        new Hook(POOL, "getCommonPoolParallelism(", Kind.IF_PROGRAM, "Pools.parallelismOfJvm"),
        new Hook(POOL, "execute(Ljava/lang/Runnable;)", Kind.IF_COMMON_POOL, "Pools.executeInOwnThread"),
        // The garbage collector
        new Hook("java/lang/ref/Cleaner", "register(", Kind.IF_SIMULATED, "Garbage.register"),
        new Hook("java/lang/ref/Reference", "<init>(Ljava/lang/Object;Ljava/lang/ref/ReferenceQueue;)", Kind.AFTER, "Garbage.referred"),
        // Processes
        new Hook("java/lang/Runtime", "exit(", Kind.IF_SIMULATED, "Processes.exit"),
        new Hook("java/lang/Runtime", "halt(", Kind.IF_SIMULATED, "Processes.halt"),
        new Hook("java/lang/Runtime", "addShutdownHook(", Kind.IF_SIMULATED, "Processes.addShutdownHook"),
        new Hook("java/lang/Runtime", "removeShutdownHook(", Kind.IF_SIMULATED, "Processes.removeShutdownHook"),
        new Hook("jdk/internal/misc/Signal", "handle(", Kind.IF_SIMULATED, "Processes.ignoreSignalHandler"),
        new Hook("java/net/InetAddress", "getLocalHost(", Kind.IF_SIMULATED, "Processes.localHost"),
        new Hook("java/net/InetAddress", "getAllByName0(Ljava/lang/String;Z)", Kind.IF_SIMULATED, "Resolver.addressesOf"),
        new Hook("java/net/InetAddress", "getHostFromNameService(", Kind.IF_SIMULATED, "Resolver.nameOf"),
        // A user's programs
        new Hook("java/lang/System", "getProperties(", Kind.IF_PROGRAM, "Programs.getProperties"),
        new Hook("java/lang/System", "setProperties(", Kind.IF_PROGRAM, "Programs.setProperties"),
        new Hook("java/lang/System", "getProperty(", Kind.IF_PROGRAM, "Programs.getProperty"),
        new Hook("java/lang/System", "setProperty(", Kind.IF_PROGRAM, "Programs.setProperty"),
        new Hook("java/lang/System", "clearProperty(", Kind.IF_PROGRAM, "Programs.clearProperty"),
        new Hook("java/lang/System", "getenv(", Kind.IF_PROGRAM, "Programs.getenv"),
        new Hook("java/lang/Thread", "getDefaultUncaughtExceptionHandler(", Kind.IF_PROGRAM, "Programs.getUncaughtExceptionHandler"),
        new Hook("java/lang/Thread", "setDefaultUncaughtExceptionHandler(", Kind.IF_PROGRAM, "Programs.setUncaughtExceptionHandler"),
        new Hook("java/lang/Thread", "java/lang/ClassLoader.getSystemClassLoader", Kind.USED, "Programs.systemClassLoader"),
        new Hook("java/util/concurrent/ForkJoinWorkerThread", "java/lang/ClassLoader.getSystemClassLoader", Kind.USED, "Programs.systemClassLoader"),
        new Hook("java/lang/Thread", "threadId(", Kind.OUTCOME, "ThreadNumbers.idOf"),
        new Hook("java/lang/Thread$ThreadNumbering", "next(", Kind.IF_PROGRAM, "ThreadNumbers.nextThread"),
        new Hook(POOL, "getAndAddPoolIds(", Kind.IF_PROGRAM, "ThreadNumbers.addForkJoinPools"),
        new Hook(THREAD_FACTORY, THREAD_FACTORY + ".poolNumber", Kind.USED, "ThreadNumbers.executors"),
        new Hook("java/util/Timer", "java/util/Timer.nextSerialNumber", Kind.USED, "ThreadNumbers.timers"),
        new Hook("java/io/UnixFileSystem", "resolve(Ljava/io/File;)", Kind.IF_PROGRAM, "Programs.absolutePath"),
        new Hook("sun/nio/fs/UnixFileSystem", "defaultDirectory(", Kind.RESULT, "Programs.directory"),
        new Hook("java/io/File", "normalizedList(", Kind.OUTCOME, "Programs.withOwnFiles"),
        new Hook("sun/nio/fs/UnixFileSystemProvider", "newDirectoryStream(", Kind.OUTCOME, "Programs.withOwnFiles"),
        new Hook("java/io/File$TempDirectory", "location(", Kind.IF_PROGRAM, "Programs.temporaryFolder"),
        new Hook("java/nio/file/TempFileHelper", "create(", Kind.ARGUMENT, "Programs.orTemporaryFolder"),
        new Hook("java/io/File", "deleteOnExit(", Kind.IF_PROGRAM, "Programs.deleteOnExit"),
        new Hook("java/nio/channels/FileLock", "<init>(Ljava/nio/channels/FileChannel;", Kind.AFTER, "Programs.madeLock"),
        new Hook("sun/nio/ch/FileLockTable", "java/nio/channels/FileLock.overlaps", Kind.CALLED, "Programs.overlaps"),
        new Hook("java/lang/ProcessHandleImpl", "pid(", Kind.RESULT, "Programs.pid"),
        new Hook("java/net/URL", "setURLStreamHandlerFactory(", Kind.IF_PROGRAM, "Programs.setUrlHandlers"),
        new Hook("java/net/URL", "getURLStreamHandler(", Kind.OUTCOME, "Programs.urlHandler"),
        new Hook("jdk/internal/loader/NativeLibraries", "loadLibrary(Ljava/lang/Class;Ljava/lang/String;Z)", Kind.BEFORE, "Programs.beforeLoadLibrary"),
        new Hook("java/lang/ClassLoader", "defineClass(Ljava/lang/String;[BIILjava/security/ProtectionDomain;)", Kind.BEFORE, "Programs.beforeDefineClass"),
        new Hook("jdk/internal/foreign/abi/AbstractLinker", "downcallHandle(", Kind.ESCAPE_OF_PROGRAM, "call native code"),
        new Hook("java/lang/System", "setOut(", Kind.ESCAPE_OF_PROGRAM, "replace System.out, which all processes share"),
        new Hook("java/lang/System", "setErr(", Kind.ESCAPE_OF_PROGRAM, "replace System.err, which all processes share"),
        new Hook("java/util/Locale", "setDefault(", Kind.ESCAPE_OF_PROGRAM, "set the default locale, which all processes share"),
        new Hook("java/util/TimeZone", "setDefault(", Kind.BEFORE, "Programs.beforeSetTimeZone"),
        // Clocks. The calls of System's own two are redirected, because those methods are native.
        new Hook("java/time/Clock", "currentInstant(", Kind.IF_SIMULATED, "Clocks.instant"),
        // Random numbers
        new Hook("java/lang/Enum", "hashCode(", Kind.ALWAYS, "Randomness.hashOf"),
        new Hook("java/util/Random", "<init>()", Kind.AFTER, "Randomness.markUnseeded"),
        new Hook("java/util/Random", "setSeed(", Kind.BEFORE, "Randomness.markSeeded"),
        new Hook("java/util/Random", "next(", Kind.BEFORE, "Randomness.seedForThisRun"),
        new Hook("java/util/SplittableRandom", "<init>()", Kind.AFTER, "Randomness.seed"),
        new Hook("java/util/concurrent/ThreadLocalRandom", "nextSeed(", Kind.IF_SIMULATED, "Randomness.nextSeed"),
        new Hook("java/security/SecureRandom", "nextBytes([B)", Kind.IF_SIMULATED, "Randomness.nextBytes"),
        // The programs have another class loader with an AOT cache than without one.
        new Hook("java/lang/ClassCastException", "<init>(Ljava/lang/String;)", Kind.ARGUMENT, "Names.withoutLoaders"),
        // Names of files. These come before the hooks of paths, which replace the argument.
        new Hook("java/io/FileOutputStream", "open(", Kind.BEFORE, "FileNames.beforeOpen"),
        new Hook("java/io/RandomAccessFile", "open(", Kind.BEFORE, "FileNames.beforeOpen"),
        new Hook(SYSTEM_CALLS, "open(", Kind.BEFORE, "FileNames.beforeOpen"),
        new Hook(SYSTEM_CALLS, "mkdir(", Kind.BEFORE, "FileNames.beforeMakeFolder"),
        new Hook(SYSTEM_CALLS, "mkdir(", Kind.AFTER, "FileNames.madeFolder"),
        new Hook(SYSTEM_CALLS, "rename(", Kind.BEFORE, "FileNames.beforeMove"),
        new Hook(SYSTEM_CALLS, "rename(", Kind.AFTER, "FileNames.moved"),
        new Hook(SYSTEM_CALLS, "unlink(", Kind.BEFORE, "FileNames.beforeDelete"),
        new Hook(SYSTEM_CALLS, "unlink(", Kind.AFTER, "FileNames.deleted"),
        new Hook(SYSTEM_CALLS, "rmdir(", Kind.BEFORE, "FileNames.beforeDelete"),
        new Hook(SYSTEM_CALLS, "rmdir(", Kind.AFTER, "FileNames.deleted"),
        new Hook(SYSTEM_CALLS, "link(", Kind.BEFORE, "FileNames.beforeLink"),
        new Hook("java/io/UnixFileSystem", "createFileExclusively(", Kind.IF_SIMULATED, "FileNames.create"),
        new Hook("java/io/File", "mkdir(", Kind.IF_SIMULATED, "FileNames.makeFolder"),
        new Hook("java/io/File", "renameTo(", Kind.IF_SIMULATED, "FileNames.move"),
        new Hook("java/io/File", "delete(", Kind.IF_SIMULATED, "FileNames.delete"),
        // Paths
        new Hook("sun/nio/fs/UnixPath", "getByteArrayForSysCalls(", Kind.RESULT, "Folders.real"),
        new Hook("java/io/UnixFileSystem", "getFileForSysCalls(", Kind.ARGUMENT, "Folders.real"),
        new Hook("java/io/UnixFileSystem", "createFileExclusively(", Kind.ARGUMENT, "Folders.real"),
        new Hook("java/io/FileInputStream", "open(", Kind.ARGUMENT, "Folders.real"),
        new Hook("java/io/FileOutputStream", "open(", Kind.ARGUMENT, "Folders.real"),
        new Hook("java/io/RandomAccessFile", "open(", Kind.ARGUMENT, "Folders.real"),
        // Errors of the real machine
        new Hook("java/io/IOException", "<init>(Ljava/lang/String;)", Kind.AFTER, "Machine.thrown"),
        new Hook("java/io/FileNotFoundException", "<init>(Ljava/lang/String;Ljava/lang/String;)", Kind.AFTER, "Machine.thrown"),
        new Hook("java/lang/OutOfMemoryError", "<init>(Ljava/lang/String;)", Kind.AFTER, "Machine.thrown"),
        new Hook("java/lang/InternalError", "<init>(Ljava/lang/String;)", Kind.AFTER, "Machine.thrown"),
        new Hook("sun/nio/fs/UnixException", "translateToIOException(", Kind.BEFORE, "Machine.translated"),
        new Hook("java/io/File", "normalizedList(", Kind.OUTCOME, "Machine.listed"),
        // Files
        new Hook("java/io/File", "normalizedList(", Kind.RESULT, "Disks.sorted"),
        new Hook("java/nio/file/Files", "newDirectoryStream(", Kind.RESULT, "Disks.sorted"),
        new Hook("java/io/File", "lastModified(", Kind.IF_SIMULATED, "Disks.lastModified"),
        new Hook("java/io/FileDescriptor", "sync(", Kind.IF_SIMULATED, "Disks.sync"),
        new Hook("java/nio/MappedByteBuffer", "force(II)", Kind.IF_SIMULATED, "Disks.force"),
        new Hook("sun/nio/ch/FileChannelImpl", "force(", Kind.IF_SIMULATED, "Disks.force"),
        new Hook("sun/nio/ch/FileChannelImpl", "open(", Kind.OUTCOME, "Disks.opened"),
        new Hook("java/io/FileOutputStream", "<init>(Ljava/io/File;Z)", Kind.AFTER, "Disks.opened"),
        new Hook("java/io/FileInputStream", "<init>(Ljava/io/File;)", Kind.AFTER, "Disks.opened"),
        new Hook("java/io/RandomAccessFile", "<init>(Ljava/io/File;Ljava/lang/String;)", Kind.AFTER, "Disks.opened"),
        new Hook("java/io/FileOutputStream", "write(I)", Kind.BEFORE, "Writes.beforeWrite"),
        new Hook("java/io/FileOutputStream", "write([B", Kind.BEFORE, "Writes.beforeWrite"),
        new Hook("java/io/RandomAccessFile", "write(I)", Kind.BEFORE, "Writes.beforeWrite"),
        new Hook("java/io/RandomAccessFile", "write(I)", Kind.AFTER, "Writes.wrote"),
        new Hook("java/io/RandomAccessFile", "writeBytes([BII)", Kind.BEFORE, "Writes.beforeWrite"),
        new Hook("java/io/RandomAccessFile", "writeBytes([BII)", Kind.AFTER, "Writes.wrote"),
        new Hook("java/io/RandomAccessFile", "setLength(", Kind.BEFORE, "Writes.beforeResize"),
        new Hook(CHANNEL_CALLS, "write(", Kind.BEFORE, "Writes.beforeWrite"),
        new Hook(CHANNEL_CALLS, "pwrite(", Kind.BEFORE, "Writes.beforeWrite"),
        new Hook(CHANNEL_CALLS, "writev(", Kind.BEFORE, "Writes.beforeGatheringWrite"),
        new Hook(CHANNEL_CALLS, "truncate(", Kind.BEFORE, "Writes.beforeResize"),
        new Hook("sun/nio/ch/FileChannelImpl", "write(", Kind.AFTER, "Writes.wrote"),
        new Hook("sun/nio/ch/FileChannelImpl", "transferToDirect(", Kind.IF_SIMULATED, "Writes.declineTransfer"),
        new Hook("sun/nio/ch/FileChannelImpl", "transferFromDirect(", Kind.IF_SIMULATED, "Writes.declineTransfer"),
        new Hook("sun/nio/ch/FileChannelImpl", "map(Ljava/nio/channels/FileChannel$MapMode;JJ)", Kind.OUTCOME, "Writes.mapped"),
        new Hook("sun/nio/ch/FileChannelImpl", "read(Ljava/nio/ByteBuffer;J)", Kind.BEFORE, "Reads.beforeRead"),
        // What the runtime does not have
        new Hook("sun/nio/ch/Net", "socket(", Kind.ESCAPE, "open a real socket"),
        new Hook("sun/nio/ch/Net", "serverSocket(", Kind.ESCAPE, "open a real socket"),
        new Hook("java/nio/channels/spi/AsynchronousChannelProvider", "provider(", Kind.ESCAPE, "open an asynchronous socket"),
        new Hook("java/nio/channels/AsynchronousFileChannel", "open(", Kind.ESCAPE, "open an asynchronous file"),
        new Hook("sun/nio/fs/AbstractWatchService", "<init>(", Kind.ESCAPE, "watch a folder"),
        new Hook(SYSTEM_CALLS, "symlink(", Kind.ESCAPE, "make a symbolic link"),
        new Hook(SYSTEM_CALLS, "mknod(", Kind.ESCAPE, "make a special file"),
        new Hook(SYSTEM_CALLS, "openat(", Kind.ESCAPE, "open a file relative to an open folder"),
        new Hook(SYSTEM_CALLS, "renameat(", Kind.ESCAPE, "rename a file relative to an open folder"),
        new Hook(SYSTEM_CALLS, "unlinkat(", Kind.ESCAPE, "delete a file relative to an open folder"),
        new Hook(SYSTEM_CALLS, "fsetxattr(", Kind.ESCAPE, "set an extended attribute of a file"),
        new Hook(SYSTEM_CALLS, "fremovexattr(", Kind.ESCAPE, "remove an extended attribute of a file"),
        new Hook("sun/nio/fs/UnixFileSystem", "copyFile(", Kind.ESCAPE_OF_OTHERS, "copy a file with Files.copy"),
        new Hook(CHANNEL_CALLS, "setDirectIO(", Kind.ESCAPE, "open a file for direct I/O"),
        new Hook("sun/nio/ch/FileChannelImpl", "map(Ljava/nio/channels/FileChannel$MapMode;JJLjava", Kind.ESCAPE, "map a file into an Arena"),
        new Hook("java/lang/ProcessImpl", "start(", Kind.ESCAPE, "start a real process"),
        new Hook("java/lang/ThreadBuilders", "newVirtualThread(", Kind.ESCAPE, "start a virtual thread of its own"));

    /** The classes and members that the runtime uses, although the JDK hides them. */
    static final List<String> OPENED = List.of(
        "java/lang/Thread.start0",
        "java/lang/VirtualThread.state",
        "java/lang/VirtualThread.BLOCKED",
        "java/lang/VirtualThread.WAIT",
        "java/lang/VirtualThread.TIMED_WAIT",
        "java/lang/VirtualThread.onWaitingList",
        "java/lang/VirtualThread.next",
        "java/lang/VirtualThread.cont",
        "java/lang/VirtualThread.scheduler",
        "java/lang/VirtualThread.timeoutTask",
        "jdk/internal/vm/Continuation.tail",
        "jdk/internal/vm/Continuation.target",
        "java/lang/VirtualThread.unblock",
        "java/lang/VirtualThread.takeVirtualThreadListToUnblock",
        POOL + ".<init>",
        POOL + ".common",
        POOL + ".parallelism",
        "java/util/SplittableRandom.seed",
        "java/util/SplittableRandom.gamma",
        "java/io/FileOutputStream.fd",
        "java/io/FileInputStream.fd",
        "java/io/RandomAccessFile.fd",
        CHANNEL_CALLS,
        CHANNEL_CALLS + ".seek0",
        "sun/nio/fs/UnixConstants",
        "sun/nio/fs/UnixConstants.O_CREAT",
        "sun/nio/fs/UnixConstants.O_EXCL",
        "sun/nio/fs/UnixConstants.O_TRUNC",
        "sun/nio/fs/UnixConstants.O_RDWR",
        "sun/nio/fs/UnixConstants.O_WRONLY",
        "java/nio/MappedByteBuffer.fd",
        "sun/nio/ch/FileChannelImpl.fd",
        "sun/nio/ch/FileChannelImpl.path");
}

/* Preloaded into a server (LD_PRELOAD) to shift its wall clock, slow its fsyncs and fail its writes. Monotonic time is
 * not changed. Environment variables:
 *   FENCEPOST_PRELOAD  the file with the current faults
 *   FENCEPOST_SYNCED   the log of fsyncs: pairs of a file's inode and how far the file was written
 *   FENCEPOST_PROXIED  the host's address, if connections to other hosts must go through network/proxies.py */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* Written by preload.py, in this order. */
struct faults {
    int64_t clock_us;  /* how far the wall clock is off */
    int64_t fsync_us;  /* how much longer each fsync takes */
    int64_t stalls;    /* not 0: no fsync returns */
    int64_t error;     /* not 0: every write to a file fails with this errno */
};

constexpr int PORT_SHIFT = 10'000;

static struct sockaddr_in own = {.sin_family = AF_INET};
static int synced = -1;
static const struct faults none;
static const volatile struct faults *now = &none;

[[gnu::constructor]] static void open_page(void) {
    const char *notes = getenv("FENCEPOST_SYNCED"), *path = getenv("FENCEPOST_PRELOAD");
    const char *proxied = getenv("FENCEPOST_PROXIED");
    if (proxied) inet_pton(AF_INET, proxied, &own.sin_addr);
    if (notes) synced = open(notes, O_WRONLY | O_APPEND | O_CLOEXEC);
    int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0) return;
    void *page = mmap(nullptr, sizeof none, PROT_READ, MAP_SHARED, file, 0);
    if (page != MAP_FAILED) now = page;
    close(file);
}

/* Look up the original function that this one wraps. */
#define NEXT(function) \
    static typeof(function) *next; \
    if (!next) next = (typeof(function) *)dlsym(RTLD_NEXT, #function)

static void shift(struct timespec *at) {
    int64_t ns = at->tv_nsec + now->clock_us % 1000000 * 1000;
    at->tv_sec += now->clock_us / 1000000 + (ns >= 1000000000) - (ns < 0);
    at->tv_nsec = (ns + 1000000000) % 1000000000;
}

int clock_gettime(clockid_t clock, struct timespec *at) {
    NEXT(clock_gettime);
    int code = next(clock, at);
    if (!code && now->clock_us && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) shift(at);
    return code;
}

int gettimeofday(struct timeval *restrict at, void *restrict) {
    struct timespec exact;
    clock_gettime(CLOCK_REALTIME, &exact);
    at->tv_sec = exact.tv_sec;
    at->tv_usec = exact.tv_nsec / 1000;
    return 0;
}

time_t time(time_t *at) {
    struct timespec exact;
    clock_gettime(CLOCK_REALTIME, &exact);
    if (at) *at = exact.tv_sec;
    return exact.tv_sec;
}

static void wait_for_disk(void) {
    if (now->fsync_us) usleep((useconds_t)now->fsync_us);
    while (now->stalls) usleep(1000);
}

/* Log a successful fsync. A file that is written only with pwrite has position 0; then its whole size counts. */
static int note(int file, int64_t position, int code) {
    struct stat about;
    if (code || synced < 0 || fstat(file, &about) || !S_ISREG(about.st_mode)) return code;
    int64_t pair[2] = {(int64_t)about.st_ino, position > 0 ? position : (int64_t)about.st_size};
    syscall(SYS_write, synced, pair, sizeof pair);
    return code;
}

int fsync(int file) {
    NEXT(fsync);
    int64_t position = lseek(file, 0, SEEK_CUR);
    wait_for_disk();
    return note(file, position, next(file));
}

int fdatasync(int file) {
    NEXT(fdatasync);
    int64_t position = lseek(file, 0, SEEK_CUR);
    wait_for_disk();
    return note(file, position, next(file));
}

static int fails(int file) {
    struct stat about;
    if (!now->error || file <= STDERR_FILENO || fstat(file, &about) || !S_ISREG(about.st_mode)) return 0;
    errno = (int)now->error;
    return 1;
}

ssize_t write(int file, const void *from, size_t size) {
    NEXT(write);
    return fails(file) ? -1 : next(file, from, size);
}

ssize_t writev(int file, const struct iovec *from, int count) {
    NEXT(writev);
    return fails(file) ? -1 : next(file, from, count);
}

ssize_t pwrite64(int file, const void *from, size_t size, off64_t at) {
    NEXT(pwrite64);
    return fails(file) ? -1 : next(file, from, size, at);
}

int connect(int end, const struct sockaddr *to, socklen_t size) {
    NEXT(connect);
    if (!own.sin_addr.s_addr || size < sizeof own || to->sa_family != AF_INET) return next(end, to, size);
    struct sockaddr_in proxy = *(const struct sockaddr_in *)to;
    uint32_t apart = ntohl(proxy.sin_addr.s_addr ^ own.sin_addr.s_addr);
    if (!apart || apart >> 16) return next(end, to, size); /* the host itself, or an address outside its network */
    bind(end, (const struct sockaddr *)&own, sizeof own);  /* fails only if the server has already bound it */
    proxy.sin_port = htons(ntohs(proxy.sin_port) + PORT_SHIFT);
    return next(end, (const struct sockaddr *)&proxy, sizeof proxy);
}

/* Joins the shared clock, whose page is the file in FENCEPOST_CLOCK, and reads it. */
#include "clock.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>

/* Each reading is a little later than the one before, because programs divide by differences and spin on the clock. */
constexpr int READING_NS = 1000;
constexpr int MOST_READINGS_NS = 1'000'000;

struct page *page, *followed;

void *find_original(const char *name) {
#ifdef __x86_64__
    /* dlsym may return the version for the condition variables of glibc 2.2. */
    if (strstr(name, "pthread_cond_") && !strstr(name, "clockwait")) return dlvsym(RTLD_NEXT, name, "GLIBC_2.3.2");
#endif
    return dlsym(RTLD_NEXT, name);
}

/* Go reads the kernel's clock even if it is linked with libc. Returns 1 for Go. The first object is the program. */
static int find_go(struct dl_phdr_info *program, size_t, void *) {
    for (int i = 0; i < program->dlpi_phnum; i++) {
        const ElfW(Phdr) *part = &program->dlpi_phdr[i];
        void *start = (void *)(program->dlpi_addr + part->p_vaddr);
        if (part->p_type == PT_NOTE && memmem(start, part->p_memsz, "\4\0\0\0Go\0", 8)) return 1;
    }
    return -1;
}

/* In a namespace of its own, a process has other ids than those that Fencepost sees. */
static bool has_visible_id(void) {
    char id[16] = "";
    return readlink("/proc/self", id, sizeof id - 1) > 0 && atoi(id) == getpid();
}

static void begin_process(void) {
    if (page && !has_visible_id()) {
        munmap(page, sizeof *page);
        page = nullptr;
    }
    if (!page) return;
    page->tasks[getpid()].due_ns = 0;
    reset_marks();
}

static struct page *page_in(const char *variable) {
    const char *path = getenv(variable);
    int file = path && dl_iterate_phdr(find_go, nullptr) != 1 ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (file < 0) return nullptr;
    bool is_page = lseek(file, 0, SEEK_END) == sizeof *page;
    void *mapped = is_page ? mmap(nullptr, sizeof *page, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0) : MAP_FAILED;
    close(file);
    if (mapped == MAP_FAILED) return nullptr;
    madvise(mapped, sizeof *page, MADV_DONTDUMP);
    return mapped;
}

static void join(void) {
    followed = page_in("FENCEPOST_WALL_CLOCK");
    struct page *mapped = followed ? nullptr : page_in("FENCEPOST_CLOCK");
    if (!mapped) return;
    sigaction(WAKE_SIGNAL, &(struct sigaction){.sa_handler = on_wake_signal, .sa_flags = SA_RESTART}, nullptr);
    page = mapped;
    begin_process();
}

bool is_joined(void) {
    static bool has_tried;
    if (!has_tried && environ) {
        int error = errno;
        has_tried = true;
        join();
        errno = error;
    }
    return page != nullptr;
}

[[gnu::constructor]] static void start(void) {
    if (is_joined()) pthread_atfork(end_alone, nullptr, begin_process);
}

/* Some programs reset every signal at their start. Ours must keep its handler. */
int sigaction(int number, const struct sigaction *action, struct sigaction *old) {
    return REAL(sigaction)(number, page && number == WAKE_SIGNAL ? nullptr : action, old);
}

sighandler_t signal(int number, sighandler_t handler) {
    return page && number == WAKE_SIGNAL ? SIG_DFL : REAL(signal)(number, handler);
}

/* --- arithmetic --- */

static bool is_wall(clockid_t clock) {
    return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_TAI;
}

bool is_shared(clockid_t clock) {
    bool is_monotonic = clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE || clock == CLOCK_MONOTONIC_RAW;
    return (is_monotonic || clock == CLOCK_BOOTTIME || is_wall(clock)) && is_joined();
}

bool is_valid(Time time) { return time && time->tv_sec >= 0 && time->tv_nsec >= 0 && time->tv_nsec < SECOND_NS; }

void raise_to(_Atomic int64_t *value, int64_t least) {
    int64_t known = *value;
    while (known < least && !atomic_compare_exchange_weak(value, &known, least)) continue;
}

static int64_t plus(int64_t base_ns, Time time) {
    return time->tv_sec > NEVER / SECOND_NS / 2 ? NEVER : base_ns + time->tv_sec * SECOND_NS + time->tv_nsec;
}

static struct timespec from_ns(int64_t ns) { return (struct timespec){ns / SECOND_NS, ns % SECOND_NS}; }

int64_t after(Time duration) { return plus(now_ns(), duration); }

int64_t at(clockid_t clock, Time time) { return plus(is_wall(clock) ? -page->epoch_ns : 0, time); }

clockid_t clock_near(Time time) {
    return time->tv_sec > page->epoch_ns / SECOND_NS ? CLOCK_REALTIME : CLOCK_MONOTONIC;
}

struct timespec left_until(int64_t due_ns) {
    int64_t left_ns = due_ns - now_ns();
    return from_ns(left_ns > 0 ? left_ns : 0);
}

/* --- the time --- */

int64_t real_ns(void) {
    struct timespec time;
    REAL(clock_gettime)(CLOCK_MONOTONIC, &time);
    return plus(0, &time);
}

static int64_t read_ns(struct page *page) {
    int64_t latest_ns = page->latest_ns, next_ns;
    do {
        int64_t floor_ns = page->floor_ns, lead_ns = page->lead_ns;
        if (lead_ns != NEVER) next_ns = real_ns() + lead_ns;
        else next_ns = latest_ns < floor_ns + MOST_READINGS_NS ? latest_ns + READING_NS : latest_ns;
        /* The clock may have stopped while this thread waited for a CPU. */
        if (next_ns < floor_ns || lead_ns != page->lead_ns) next_ns = floor_ns;
        if (next_ns <= latest_ns) return latest_ns;
    } while (!atomic_compare_exchange_weak(&page->latest_ns, &latest_ns, next_ns));
    return next_ns;
}

int64_t now_ns(void) { return read_ns(page); }

Time for_kernel(Time time, struct timespec *copy) {
    bool is_time_of_day = followed && is_valid(time) && time->tv_sec > followed->epoch_ns / SECOND_NS;
    if (!is_time_of_day) return time;
    *copy = from_ns(plus(real_ns() - read_ns(followed), time));
    return copy;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    struct page *source = is_shared(clock) ? page : is_wall(clock) ? followed : nullptr;
    if (!source) return REAL(clock_gettime)(clock, time);
    *time = from_ns(read_ns(source) + (is_wall(clock) ? source->epoch_ns : 0));
    return 0;
}

int gettimeofday(struct timeval *time, void *zone) {
    struct timespec now;
    if (zone) REAL(gettimeofday)(time, zone);
    clock_gettime(CLOCK_REALTIME, &now);
    TIMESPEC_TO_TIMEVAL(time, &now);
    return 0;
}

time_t time(time_t *copy) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (copy) *copy = now.tv_sec;
    return now.tv_sec;
}

int timespec_get(struct timespec *time, int base) {
    if (base != TIME_UTC) return REAL(timespec_get)(time, base);
    clock_gettime(CLOCK_REALTIME, time);
    return base;
}

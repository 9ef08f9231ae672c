/* Waits on the shared clock. A thread books its deadline in the page, and waits without a limit. At the deadline,
 * Fencepost sends it WAKE_SIGNAL. Between waits that signal is blocked, so a late one interrupts nothing else. */
#include "clock.h"

#include <linux/futex.h>
#include <mqueue.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdarg.h>
#include <sys/sem.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <threads.h>

/* A timeout that never comes, as a duration and as a time. */
constexpr int64_t FAR_S = INT64_C(1) << 33;

/* The wait of this thread. `limit` is the timeout that libc gets: far away before the deadline, and then zero. */
[[gnu::tls_model("initial-exec")]] static thread_local struct {
    volatile int64_t due_ns;
    volatile bool was_woken;
    struct timespec limit;
} own;

void on_wake_signal(int) {
    own.was_woken = true;
    if (page && own.due_ns <= now_ns()) own.limit.tv_sec = 0;
}

/* Returns the deadline before, which is 0 unless a signal handler waits inside another wait. */
static int64_t book(int64_t due_ns) {
    int64_t outer_ns = own.due_ns;
    end_spin();
    own.due_ns = due_ns;
    own.limit.tv_sec = due_ns > 0 && due_ns > now_ns() ? FAR_S : 0;
    page->tasks[gettid()].due_ns = own.limit.tv_sec ? due_ns : 0;
    return outer_ns;
}

static void mask_wake_signal(int how, sigset_t *old) {
    sigset_t wake;
    sigemptyset(&wake);
    sigaddset(&wake, WAKE_SIGNAL);
    pthread_sigmask(how, &wake, old);
}

/* Repeats a call that only our signal has interrupted. */
#define REPEAT(call) ({ \
    long outcome; \
    do { \
        own.was_woken = false; \
        outcome = call; \
    } while (outcome == -1 && errno == EINTR && own.was_woken); \
    outcome; \
})

/* --- descriptors and sleeps --- */

/* For a call that takes a signal mask, `during`. The kernel sets it as the wait begins, so no signal is lost. */
#define POLL(end_ns, mask, call) ({ \
    sigset_t during; \
    mask_wake_signal(SIG_BLOCK, &during); \
    if (mask) during = *mask; \
    int64_t outer_ns = book(end_ns); \
    if (own.due_ns == NEVER) sigaddset(&during, WAKE_SIGNAL); \
    else sigdelset(&during, WAKE_SIGNAL); \
    long result = REPEAT(call); \
    book(outer_ns); \
    result; \
})

static bool may_block(Time timeout) {
    return is_joined() && (!timeout || (is_valid(timeout) && (timeout->tv_sec || timeout->tv_nsec)));
}

static int64_t end_of(Time timeout) { return timeout ? after(timeout) : NEVER; }

static int64_t after_ms(int ms) { return ms < 0 ? NEVER : now_ns() + ms * INT64_C(1000000); }

static int jump_unless(int ready, int64_t due_ns) {
    if (!ready) jump_to(due_ns);
    return ready;
}

int poll_until(int64_t due_ns, struct pollfd *files, nfds_t count, const sigset_t *mask) {
    bool is_awaiting = count == 1 && due_ns != NEVER && begin_awaiting(files);
    if (!is_awaiting && is_alone_until(due_ns))
        return jump_unless(REAL(ppoll)(files, count, &(struct timespec){}, mask), due_ns);
    int ready = POLL(due_ns, mask, REAL(ppoll)(files, count, &own.limit, &during));
    if (is_awaiting) end_awaiting(files->fd);
    return ready;
}

int ppoll(struct pollfd *files, nfds_t count, Time timeout, const sigset_t *mask) {
    if (!may_block(timeout)) return REAL(ppoll)(files, count, timeout, mask);
    return poll_until(end_of(timeout), files, count, mask);
}

int poll(struct pollfd *files, nfds_t count, int ms) {
    if (!is_joined()) return REAL(poll)(files, count, ms);
    return ms ? poll_until(after_ms(ms), files, count, nullptr) : poll_at_once(files, count);
}

/* Programs that were compiled with _FORTIFY_SOURCE call these two. */
int __poll_chk(struct pollfd *files, nfds_t count, int ms, size_t size) {
    return size / sizeof *files < count ? REAL(__poll_chk)(files, count, ms, size) : poll(files, count, ms);
}

int __ppoll_chk(struct pollfd *files, nfds_t count, Time timeout, const sigset_t *mask, size_t size) {
    if (size / sizeof *files < count) return REAL(__ppoll_chk)(files, count, timeout, mask, size);
    return ppoll(files, count, timeout, mask);
}

int epoll_until(int64_t due_ns, int file, struct epoll_event *events, int count, const sigset_t *mask) {
    if (is_alone_until(due_ns)) return jump_unless(REAL(epoll_pwait)(file, events, count, 0, mask), due_ns);
    return POLL(due_ns, mask, REAL(epoll_pwait)(file, events, count, own.limit.tv_sec ? -1 : 0, &during));
}

int epoll_pwait(int file, struct epoll_event *events, int count, int ms, const sigset_t *mask) {
    if (!is_joined()) return REAL(epoll_pwait)(file, events, count, ms, mask);
    return ms ? epoll_until(after_ms(ms), file, events, count, mask) : epoll_at_once(file, events, count, mask);
}

int epoll_wait(int file, struct epoll_event *events, int count, int ms) {
    return epoll_pwait(file, events, count, ms, nullptr);
}

#if __GLIBC_PREREQ(2, 35)
int epoll_pwait2(int file, struct epoll_event *events, int count, Time timeout, const sigset_t *mask) {
    if (!may_block(timeout)) return REAL(epoll_pwait2)(file, events, count, timeout, mask);
    return epoll_until(end_of(timeout), file, events, count, mask);
}
#endif

int pselect(int count, fd_set *in, fd_set *out, fd_set *failed, Time timeout, const sigset_t *mask) {
    if (!may_block(timeout)) return REAL(pselect)(count, in, out, failed, timeout, mask);
    return POLL(end_of(timeout), mask, REAL(pselect)(count, in, out, failed, &own.limit, &during));
}

int select(int count, fd_set *in, fd_set *out, fd_set *failed, struct timeval *timeout) {
    if (!timeout) return pselect(count, in, out, failed, nullptr, nullptr);
    struct timespec left = {timeout->tv_sec + timeout->tv_usec / 1000000, timeout->tv_usec % 1000000 * 1000};
    if (!may_block(&left)) return REAL(select)(count, in, out, failed, timeout);
    int64_t due_ns = after(&left);
    int ready = pselect(count, in, out, failed, &left, nullptr);
    left = left_until(due_ns);
    TIMESPEC_TO_TIMEVAL(timeout, &left);
    return ready;
}

int clock_nanosleep(clockid_t clock, int flags, Time time, struct timespec *left) {
    if (!is_shared(clock) || !is_valid(time))
        return REAL(clock_nanosleep)(clock, flags, for_kernel(time, &(struct timespec){}), left);
    int64_t due_ns = flags & TIMER_ABSTIME ? at(clock, time) : after(time);
    int before = errno, error = poll_until(due_ns, nullptr, 0, nullptr) ? errno : 0;
    if (error && left && !(flags & TIMER_ABSTIME)) *left = left_until(due_ns);
    errno = before;
    return error;
}

int nanosleep(Time duration, struct timespec *left) {
    int error = clock_nanosleep(CLOCK_MONOTONIC, 0, duration, left);
    if (error) errno = error;
    return error ? -1 : 0;
}

int thrd_sleep(Time duration, struct timespec *left) {
    if (!nanosleep(duration, left)) return 0;
    return errno == EINTR ? -1 : -2;
}

int usleep(useconds_t us) { return nanosleep(&(struct timespec){us / 1000000, us % 1000000 * 1000}, nullptr); }

unsigned sleep(unsigned seconds) {
    struct timespec left = {seconds, 0};
    return nanosleep(&left, &left) ? left.tv_sec : 0;
}

/* --- locks, queues and signals --- */

/* For a call without a mask, which takes `limit` in place of `time`. After a signal, glibc gives the kernel the same
 * address again, and by then the handler has made it zero. The self-test checks that. */
#define WAIT(time, due_ns, call) ({ \
    bool is_booked = is_joined() && is_valid(time); \
    Time limit = is_booked ? &own.limit : for_kernel(time, &(struct timespec){}); \
    int64_t outer_ns = is_booked ? book(due_ns) : 0; \
    if (is_booked) mask_wake_signal(SIG_UNBLOCK, nullptr); \
    long result = REPEAT(call); \
    if (is_booked) { \
        mask_wake_signal(SIG_BLOCK, nullptr); \
        book(outer_ns); \
    } \
    result; \
})
#define UNTIL(clock, function, ...) WAIT(time, at(clock, time), REAL(function)(__VA_ARGS__, limit))
#define UNTIL_WALL(...) UNTIL(CLOCK_REALTIME, __VA_ARGS__)

/* While all other threads sleep, none can signal a condition. */
static void jump_if_alone(Time time) {
    int64_t due_ns = page && is_valid(time) ? at(clock_near(time), time) : NEVER;
    if (due_ns != NEVER && is_alone_until(due_ns)) jump_to(due_ns);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *lock, Time time) {
    jump_if_alone(time);
    return UNTIL(clock_near(time), pthread_cond_timedwait, condition, lock);
}

int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *lock, clockid_t clock, Time time) {
    return UNTIL(clock, pthread_cond_clockwait, condition, lock, clock);
}

int pthread_mutex_timedlock(pthread_mutex_t *lock, Time time) { return UNTIL_WALL(pthread_mutex_timedlock, lock); }

int pthread_mutex_clocklock(pthread_mutex_t *lock, clockid_t clock, Time time) {
    return UNTIL(clock, pthread_mutex_clocklock, lock, clock);
}

int pthread_rwlock_timedrdlock(pthread_rwlock_t *lock, Time time) {
    return UNTIL_WALL(pthread_rwlock_timedrdlock, lock);
}

int pthread_rwlock_timedwrlock(pthread_rwlock_t *lock, Time time) {
    return UNTIL_WALL(pthread_rwlock_timedwrlock, lock);
}

int pthread_rwlock_clockrdlock(pthread_rwlock_t *lock, clockid_t clock, Time time) {
    return UNTIL(clock, pthread_rwlock_clockrdlock, lock, clock);
}

int pthread_rwlock_clockwrlock(pthread_rwlock_t *lock, clockid_t clock, Time time) {
    return UNTIL(clock, pthread_rwlock_clockwrlock, lock, clock);
}

int pthread_timedjoin_np(pthread_t thread, void **value, Time time) {
    return UNTIL_WALL(pthread_timedjoin_np, thread, value);
}

int pthread_clockjoin_np(pthread_t thread, void **value, clockid_t clock, Time time) {
    return UNTIL(clock, pthread_clockjoin_np, thread, value, clock);
}

int cnd_timedwait(cnd_t *condition, mtx_t *lock, Time time) {
    jump_if_alone(time);
    return UNTIL_WALL(cnd_timedwait, condition, lock);
}

int mtx_timedlock(mtx_t *lock, Time time) { return UNTIL_WALL(mtx_timedlock, lock); }

int sem_timedwait(sem_t *semaphore, Time time) { return UNTIL_WALL(sem_timedwait, semaphore); }

int sem_clockwait(sem_t *semaphore, clockid_t clock, Time time) {
    return UNTIL(clock, sem_clockwait, semaphore, clock);
}

int mq_timedsend(mqd_t queue, const char *message, size_t size, unsigned priority, Time time) {
    return UNTIL_WALL(mq_timedsend, queue, message, size, priority);
}

ssize_t mq_timedreceive(mqd_t queue, char *message, size_t size, unsigned *priority, Time time) {
    return UNTIL_WALL(mq_timedreceive, queue, message, size, priority);
}

/* With a limit of zero, the thread would still sleep for its timer's slack. See `futex`. */
int semtimedop(int set, struct sembuf *operations, size_t count, Time timeout) {
    int calls = 0;
    return WAIT(timeout, after(timeout),
                is_booked && calls++ && !limit->tv_sec ? (errno = EAGAIN, -1)
                                                       : REAL(semtimedop)(set, operations, count, limit));
}

int sigtimedwait(const sigset_t *signals, siginfo_t *info, Time timeout) {
    sigset_t others = *signals;
    sigdelset(&others, WAKE_SIGNAL);
    return WAIT(timeout, after(timeout), REAL(sigtimedwait)(&others, info, limit));
}

/* --- system calls by number, as Rust and libstdc++ make them --- */

static long futex(long *a) {
    int operation = a[1] & FUTEX_CMD_MASK;
    Time time = (Time)a[3];
    if (operation != FUTEX_WAIT && operation != FUTEX_WAIT_BITSET && operation != FUTEX_LOCK_PI)
        return REAL(syscall)(SYS_futex, a[0], a[1], a[2], a[3], a[4], a[5]);
    clockid_t clock = a[1] & FUTEX_CLOCK_REALTIME || operation == FUTEX_LOCK_PI ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    if (operation != FUTEX_WAIT)
        return WAIT(time, at(clock, time), REAL(syscall)(SYS_futex, a[0], a[1], a[2], limit, a[4], a[5]));
    /* With a relative limit of zero, the thread would still sleep for its timer's slack, and the clock could jump
     * meanwhile. An absolute one has passed. */
    long absolute = (a[1] & ~FUTEX_CMD_MASK) | FUTEX_WAIT_BITSET;
    return WAIT(time, after(time),
                REAL(syscall)(SYS_futex, a[0], is_booked ? absolute : a[1], a[2], limit, a[4], FUTEX_BITSET_MATCH_ANY));
}

/* Like the original, it reads six arguments however many were given. The calls here could have an absolute time, or
 * set a timer. Fencepost sees any other wait in /proc, and lets it take real time. */
__attribute__((no_sanitize("address"))) long syscall(long number, ...) {
    long a[6];
    va_list given;
    va_start(given, number);
    for (int i = 0; i < 6; i++) a[i] = va_arg(given, long);
    va_end(given);
    end_alone();
    switch (page || followed ? number : -1) {
    case SYS_futex:
        return futex(a);
#ifdef SYS_futex_waitv
    case SYS_futex_waitv:
        return WAIT((Time)a[3], at(a[4], (Time)a[3]), REAL(syscall)(number, a[0], a[1], a[2], limit, a[4]));
#endif
    case SYS_clock_gettime:
        return clock_gettime(a[0], (void *)a[1]);
    case SYS_clock_nanosleep:
        errno = clock_nanosleep(a[0], a[1], (Time)a[2], (void *)a[3]);
        return errno ? -1 : 0;
    case SYS_timerfd_settime:
        return timerfd_settime(a[0], a[1], (void *)a[2], (void *)a[3]);
    default:
        return REAL(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
    }
}

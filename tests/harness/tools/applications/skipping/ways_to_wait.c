/* ways_to_wait NAME MS: waits that long in the named way, and prints the milliseconds that its clock has counted. */
#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/futex.h>
#include <linux/io_uring.h>
#include <mqueue.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/sem.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <threads.h>
#include <unistd.h>

#define WAY(name, ...) if (!strcmp(way, name)) { __VA_ARGS__; return; }
#define FAILS(call, error) assert((call) == -1 && errno == error)
#define TIMES_OUT(call) assert((call) == ETIMEDOUT)

static pthread_mutex_t held = PTHREAD_MUTEX_INITIALIZER, own = PTHREAD_MUTEX_INITIALIZER;
static pthread_rwlock_t written = PTHREAD_RWLOCK_INITIALIZER;
static mtx_t held11, own11;
static pthread_t holder;
static long ms;

[[noreturn]] static void *hold(void *) {
    pthread_mutex_lock(&held);
    pthread_rwlock_wrlock(&written);
    mtx_lock(&held11);
    for (;;) sleep(100000);
}

static void *sleep_once(void *) {
    usleep(ms * 1000);
    return nullptr;
}

static void *interrupt(void *thread) {
    usleep(ms * 1000);
    pthread_kill((pthread_t)thread, SIGALRM);
    return nullptr;
}

static void ignore(int) {}

static long read_ns(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000000000 + now.tv_nsec;
}

static struct timespec later(long ns) {
    ns += ms * 1000000;
    return (struct timespec){ns / 1000000000, ns % 1000000000};
}

/* The exit code tells the test that this kernel lacks the call. */
static long offered(long result) {
    if (result < 0 && (errno == ENOSYS || errno == EPERM)) _exit(77);
    return result;
}

static mqd_t new_queue(void) {
    char name[40];
    sprintf(name, "/ways-to-wait-%d", getpid());
    mqd_t queue = offered(mq_open(name, O_RDWR | O_CREAT, 0600, &(struct mq_attr){.mq_maxmsg = 1, .mq_msgsize = 1}));
    mq_unlink(name);
    return queue;
}

static void wait_in(const char *way) {
    struct timespec span = later(0), wall = later(read_ns(CLOCK_REALTIME)), steady = later(read_ns(CLOCK_MONOTONIC));
    struct timeval span_us = {ms / 1000, ms % 1000 * 1000};
    pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
    struct epoll_event event;
    int word = 0, pair[2], epoll = epoll_create1(0), timer = timerfd_create(CLOCK_MONOTONIC, 0);
    char bytes[8];
    sigset_t all;
    sem_t semaphore;
    sigfillset(&all);
    sem_init(&semaphore, 0, 0);
    socketpair(AF_UNIX, SOCK_STREAM, 0, pair);

    /* skipped */
    WAY("sleep", assert(!sleep(ms / 1000)))
    WAY("usleep", assert(!usleep(ms * 1000)))
    WAY("nanosleep", assert(!nanosleep(&span, nullptr)))
    WAY("thrd_sleep", assert(!thrd_sleep(&span, nullptr)))
    WAY("clock_nanosleep", assert(!clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &wall, nullptr)))
    WAY("SYS_clock_nanosleep", assert(!syscall(SYS_clock_nanosleep, CLOCK_MONOTONIC, TIMER_ABSTIME, &steady, nullptr)))
    WAY("poll", assert(!poll(nullptr, 0, ms)))
    WAY("ppoll", assert(!ppoll(nullptr, 0, &span, &all)))
    WAY("select", assert(!select(0, nullptr, nullptr, nullptr, &span_us) && !span_us.tv_sec))
    WAY("pselect", assert(!pselect(0, nullptr, nullptr, nullptr, &span, &all)))
    WAY("epoll_wait", assert(!epoll_wait(epoll, &event, 1, ms)))
    WAY("epoll_pwait", assert(!epoll_pwait(epoll, &event, 1, ms, &all)))
#if __GLIBC_PREREQ(2, 35)
    WAY("epoll_pwait2", assert(!epoll_pwait2(epoll, &event, 1, &span, nullptr)))
#endif
    WAY("cond_timedwait", TIMES_OUT(pthread_cond_timedwait(&condition, &own, &wall)))
    WAY("cond_clockwait", TIMES_OUT(pthread_cond_clockwait(&condition, &own, CLOCK_MONOTONIC, &steady)))
    WAY("monotonic cond_timedwait",
        pthread_condattr_t kind;
        pthread_condattr_init(&kind);
        pthread_condattr_setclock(&kind, CLOCK_MONOTONIC);
        pthread_cond_init(&condition, &kind);
        TIMES_OUT(pthread_cond_timedwait(&condition, &own, &steady)))
    WAY("mutex_timedlock", TIMES_OUT(pthread_mutex_timedlock(&held, &wall)))
    WAY("mutex_clocklock", TIMES_OUT(pthread_mutex_clocklock(&held, CLOCK_MONOTONIC, &steady)))
    WAY("rwlock_timedrdlock", TIMES_OUT(pthread_rwlock_timedrdlock(&written, &wall)))
    WAY("rwlock_timedwrlock", TIMES_OUT(pthread_rwlock_timedwrlock(&written, &wall)))
    WAY("rwlock_clockrdlock", TIMES_OUT(pthread_rwlock_clockrdlock(&written, CLOCK_MONOTONIC, &steady)))
    WAY("rwlock_clockwrlock", TIMES_OUT(pthread_rwlock_clockwrlock(&written, CLOCK_REALTIME, &wall)))
    WAY("timedjoin", TIMES_OUT(pthread_timedjoin_np(holder, nullptr, &wall)))
    WAY("clockjoin", TIMES_OUT(pthread_clockjoin_np(holder, nullptr, CLOCK_MONOTONIC, &steady)))
    WAY("cnd_timedwait", cnd_t one; cnd_init(&one); assert(cnd_timedwait(&one, &own11, &wall) == thrd_timedout))
    WAY("mtx_timedlock", assert(mtx_timedlock(&held11, &wall) == thrd_timedout))
    WAY("sem_timedwait", FAILS(sem_timedwait(&semaphore, &wall), ETIMEDOUT))
    WAY("sem_clockwait", FAILS(sem_clockwait(&semaphore, CLOCK_MONOTONIC, &steady), ETIMEDOUT))
    WAY("mq_timedreceive", FAILS(mq_timedreceive(new_queue(), bytes, 1, nullptr, &wall), ETIMEDOUT))
    WAY("mq_timedsend",
        mqd_t queue = new_queue();
        mq_send(queue, "", 1, 0);
        FAILS(mq_timedsend(queue, "", 1, 0, &wall), ETIMEDOUT))
    WAY("semtimedop",
        int set = offered(semget(IPC_PRIVATE, 1, 0600));
        int result = semtimedop(set, &(struct sembuf){.sem_op = -1}, 1, &span);
        semctl(set, 0, IPC_RMID);
        FAILS(result, EAGAIN))
    WAY("sigtimedwait", FAILS(sigtimedwait(&all, nullptr, &span), EAGAIN))
    WAY("FUTEX_WAIT", FAILS(syscall(SYS_futex, &word, FUTEX_WAIT_PRIVATE, 0, &span), ETIMEDOUT))
    WAY("FUTEX_WAIT_BITSET", FAILS(syscall(SYS_futex, &word, FUTEX_WAIT_BITSET, 0, &steady, nullptr, -1), ETIMEDOUT))
#ifdef SYS_futex_waitv
    WAY("futex_waitv",
        struct futex_waitv one = {.uaddr = (long)&word, .flags = FUTEX_32};
        FAILS(offered(syscall(SYS_futex_waitv, &one, 1, 0, &steady, CLOCK_MONOTONIC)), ETIMEDOUT))
#endif
    WAY("in steps of 1 ms, until a thread has ended",
        pthread_t other;
        pthread_create(&other, nullptr, sleep_once, nullptr);
        while (pthread_tryjoin_np(other, nullptr)) epoll_wait(epoll, &event, 1, 1))
    WAY("for a child", if (!fork()) _exit(usleep(ms * 1000)); wait(nullptr))
    WAY("for a socket", if (!fork()) _exit(usleep(ms * 1000)); close(pair[1]); assert(!read(pair[0], bytes, 1)))
    WAY("with all signals blocked", sigprocmask(SIG_BLOCK, &all, nullptr);
        FAILS(sem_timedwait(&semaphore, &wall), ETIMEDOUT))
    WAY("with all handlers reset", for (int n = SIGRTMIN; n < SIGRTMAX; n++) signal(n, SIG_DFL); usleep(ms * 1000))
    WAY("after a cancelled alarm", alarm(5); alarm(0); usleep(ms * 1000))
    WAY("after a closed timer",
        timerfd_settime(timer, 0, &(struct itimerspec){span, span}, nullptr);
        close(timer);
        usleep(ms * 1000))
    WAY("until a signal",
        pthread_t other;
        pthread_create(&other, nullptr, interrupt, (void *)pthread_self());
        struct timespec left = {ms / 1000 + 7, 500000000};
        FAILS(nanosleep(&left, &left), EINTR);
        assert(left.tv_sec == 7))

    /* at the real rate */
    WAY("alarm", alarm(1); usleep(ms * 1000); assert(alarm(0) == 1))
    WAY("ualarm", ualarm(ms * 1000, 0); pause())
    WAY("setitimer", setitimer(ITIMER_REAL, &(struct itimerval){.it_value = span_us}, nullptr); pause())
    WAY("timer_settime",
        timer_t id;
        timer_create(CLOCK_REALTIME, nullptr, &id);
        timer_settime(id, TIMER_ABSTIME, &(struct itimerspec){.it_value = wall}, nullptr);
        pause())
    WAY("timerfd",
        timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){.it_value = steady}, nullptr);
        poll(&(struct pollfd){.fd = timer, .events = POLLIN}, 1, -1))
    WAY("SO_RCVTIMEO",
        setsockopt(pair[0], SOL_SOCKET, SO_RCVTIMEO, &span_us, sizeof span_us);
        FAILS(recv(pair[0], bytes, 1, 0), EAGAIN))
    WAY("SO_SNDTIMEO",
        setsockopt(pair[0], SOL_SOCKET, SO_SNDTIMEO, &span_us, sizeof span_us);
        while (write(pair[0], "", 1) > 0) continue)
    WAY("SYS_nanosleep", syscall(SYS_nanosleep, &span, nullptr))
    WAY("SYS_ppoll", syscall(SYS_ppoll, nullptr, 0, &span, nullptr, 8))
    WAY("io_getevents",
        aio_context_t context = 0;
        offered(syscall(SYS_io_setup, 1, &context));
        syscall(SYS_io_getevents, context, 1L, 1L, &(struct io_event){}, &span))
#ifdef IORING_ENTER_EXT_ARG
    WAY("io_uring",
        long ring = offered(syscall(SYS_io_uring_setup, 1, &(struct io_uring_params){}));
        struct io_uring_getevents_arg limit = {.ts = (long)&span};
        syscall(SYS_io_uring_enter, ring, 0, 1, IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG, &limit, sizeof limit))
#endif
    _exit(77);
}

int main(int, char **words) {
    ms = atol(words[2]);
    mtx_init(&held11, mtx_timed);
    mtx_init(&own11, mtx_plain);
    mtx_lock(&own11);
    pthread_mutex_lock(&own);
    signal(SIGALRM, ignore);
    pthread_create(&holder, nullptr, hold, nullptr);
    sleep(1000); /* from now on, a time of the shared clock is far from the kernel's */
    long began_ns = read_ns(CLOCK_MONOTONIC);
    wait_in(words[1]);
    printf("%ld\n", (read_ns(CLOCK_MONOTONIC) - began_ns) / 1000000);

    struct timeval day;
    struct timespec utc;
    gettimeofday(&day, nullptr);
    timespec_get(&utc, TIME_UTC);
    long wall_s = read_ns(CLOCK_REALTIME_COARSE) / 1000000000;
    assert(labs(wall_s - day.tv_sec) + labs(wall_s - utc.tv_sec) + labs(wall_s - time(nullptr)) < 10);
    assert(read_ns(CLOCK_PROCESS_CPUTIME_ID) < 100000000000);
}

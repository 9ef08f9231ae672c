/* Notes what keeps real time, so that the clock does not jump past it: the kernel's timers, and other servers. */
#include "clock.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/uio.h>

constexpr int DNS_PORT = 53;
/* The first bytes of a TLS connection, and how long its first answer is awaited after what may be session tickets. */
#define TLS_HANDSHAKE "\x16\x03"
constexpr int64_t AFTER_TICKETS_NS = 10 * SECOND_NS;

/* A connection to another server is ASKED from a write until the next read, and otherwise ANSWERED. */
enum mark { PLAIN, ANSWERED, ASKED, ARMED };
/* There is a mark for each descriptor, for the alarm, and for POSIX timers by their ids. */
enum { FILES = 1 << 16, ALARM = FILES, FIRST_TIMER, TIMERS = 4093, MARKS = FIRST_TIMER + TIMERS };

static _Atomic uint8_t marks[MARKS];
static _Atomic uint16_t ports[FILES];
/* In TLS 1.3 the client's second turn holds its first request, and the server sends tickets before it answers that. */
enum turn { ORDINARY, UNUSED, TLS_HELLO, TLS_FIRST_REQUEST };
static _Atomic uint8_t turns[FILES];
static _Atomic bool has_socket_timeout;
static pid_t pid;

static void count(enum mark mark, int change) {
    if (mark == ASKED) page->tasks[pid].questions += change;
    if (mark == ARMED) page->tasks[pid].timers += change;
}

/* Without a place (-1), the mark stays for good. A child of vfork shares our memory, but not our descriptors. */
static void set_mark(int place, enum mark mark) {
    end_alone();
    if (!page || (place >= 0 && marks[place] == mark) || getpid() != pid) return;
    count(mark, 1);
    if (place >= 0) count(atomic_exchange(&marks[place], mark), -1);
}

static int place_of(int file) { return file >= 0 && file < FILES ? file : -1; }

static void end_first_request(int file) {
    if (!page || place_of(file) < 0 || turns[file] != TLS_FIRST_REQUEST || getpid() != pid) return;
    turns[file] = ORDINARY;
    page->contact_ns = now_ns();
}

int close(int file) {
    end_first_request(file);
    set_mark(place_of(file), PLAIN);
    return REAL(close)(file);
}

/* --- timers --- */

static bool is_set(Time time) { return time->tv_sec || time->tv_nsec; }

static void note_timer(int place, const struct itimerspec *timer) {
    set_mark(place, is_set(&timer->it_value) ? ARMED : PLAIN);
    if (!is_set(&timer->it_value)) return;
    int64_t end_ns = is_set(&timer->it_interval) ? NEVER : after(&timer->it_value);
    raise_to(&page->tasks[pid].timers_end_ns, end_ns);
}

static void note_alarm(void) {
    struct itimerval alarm;
    struct itimerspec timer;
    if (!is_joined() || getitimer(ITIMER_REAL, &alarm)) return;
    TIMEVAL_TO_TIMESPEC(&alarm.it_value, &timer.it_value);
    TIMEVAL_TO_TIMESPEC(&alarm.it_interval, &timer.it_interval);
    note_timer(ALARM, &timer);
}

/* Called in a new process or program. A fork keeps the connections, and exec keeps the alarm. */
void reset_marks(void) {
    pid = getpid();
    struct task *own = &page->tasks[pid];
    own->timers_end_ns = own->timers = own->questions = own->asked_port = 0;
    own->has_socket_timeout = has_socket_timeout;
    for (int place = 0; place < MARKS; place++)
        if (marks[place] != PLAIN) marks[place] = marks[place] == ARMED ? PLAIN : ANSWERED;
    note_alarm();
}

#define SETTING_ALARM(call) ({ auto result = call; note_alarm(); result; })

unsigned alarm(unsigned seconds) { return SETTING_ALARM(REAL(alarm)(seconds)); }

useconds_t ualarm(useconds_t us, useconds_t interval_us) { return SETTING_ALARM(REAL(ualarm)(us, interval_us)); }

int setitimer(__itimer_which_t which, const struct itimerval *timer, struct itimerval *old) {
    return SETTING_ALARM(REAL(setitimer)(which, timer, old));
}

/* The kernel would take an absolute time for one of its own clock. */
static struct itimerspec relative(struct itimerspec timer, int flags) {
    if (flags & TIMER_ABSTIME && is_set(&timer.it_value)) {
        timer.it_value = left_until(at(clock_near(&timer.it_value), &timer.it_value));
        if (!is_set(&timer.it_value)) timer.it_value.tv_nsec = 1;
    }
    return timer;
}

int timerfd_settime(int file, int flags, const struct itimerspec *given, struct itimerspec *old) {
    if (!is_joined() || !given || !is_valid(&given->it_value)) return REAL(timerfd_settime)(file, flags, given, old);
    struct itimerspec timer = relative(*given, flags);
    int result = REAL(timerfd_settime)(file, 0, &timer, old);
    if (!result) note_timer(place_of(file), &timer);
    return result;
}

static int place_of_timer(timer_t id) { return FIRST_TIMER + (uintptr_t)id % TIMERS; }

int timer_settime(timer_t id, int flags, const struct itimerspec *given, struct itimerspec *old) {
    if (!is_joined() || !given || !is_valid(&given->it_value)) return REAL(timer_settime)(id, flags, given, old);
    struct itimerspec timer = relative(*given, flags);
    int result = REAL(timer_settime)(id, 0, &timer, old);
    if (!result) note_timer(place_of_timer(id), &timer);
    return result;
}

int timer_delete(timer_t id) {
    set_mark(place_of_timer(id), PLAIN);
    return REAL(timer_delete)(id);
}

/* --- connections --- */

/* Nagle's algorithm would hold bytes back for 40 ms of real time, while every thread sleeps. */
static int send_at_once(int file) { return REAL(setsockopt)(file, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)); }

int setsockopt(int file, int level, int name, const void *value, socklen_t size) {
    if (is_joined() && level == IPPROTO_TCP && name == TCP_NODELAY) return send_at_once(file);
    if (page && level == SOL_SOCKET && (name == SO_RCVTIMEO || name == SO_SNDTIMEO))
        page->tasks[pid].has_socket_timeout = has_socket_timeout = true;
    return REAL(setsockopt)(file, level, name, value, size);
}

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static int port_of(const struct sockaddr *address) {
    bool has_port = address->sa_family == AF_INET || address->sa_family == AF_INET6;
    return has_port ? ntohs(((const struct sockaddr_in *)address)->sin_port) : 0;
}

static bool is_loopback(const struct sockaddr *address) {
    if (address->sa_family == AF_INET)
        return ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
    const struct in6_addr *host = &((const struct sockaddr_in6 *)address)->sin6_addr;
    return IN6_IS_ADDR_LOOPBACK(host) || (IN6_IS_ADDR_V4MAPPED(host) && host->s6_addr[12] == IN_LOOPBACKNET);
}

bool is_to_cluster(int file) {
    union address peer;
    return !getpeername(file, &peer.any, &(socklen_t){sizeof peer}) && page->ports[port_of(&peer.any)] == PORT_OF_CLUSTER;
}

static void note_own_port(int file, enum port kind) {
    union address own;
    if (getsockname(file, &own.any, &(socklen_t){sizeof own}) || !port_of(&own.any)) return;
    page->ports[port_of(&own.any)] = kind;
    send_at_once(file);
}

int listen(int file, int backlog) {
    int result = REAL(listen)(file, backlog);
    if (!result && is_joined()) note_own_port(file, PORT_OF_SERVER);
    return result;
}

static void note_contact(int file, enum mark mark) {
    end_alone();
    end_java_spin();
    if (!page || place_of(file) < 0 || (marks[file] != ASKED && marks[file] != ANSWERED)) return;
    if (mark == ASKED && marks[file] == ANSWERED) {
        end_first_request(file);
        if (turns[file] == TLS_HELLO) turns[file] = TLS_FIRST_REQUEST;
    }
    raise_to(&page->contact_ns, now_ns() + (turns[file] == TLS_FIRST_REQUEST ? AFTER_TICKETS_NS : 0));
    page->tasks[pid].asked_port = ports[file];
    set_mark(file, mark);
}

static void note_bytes(int file, const void *data, size_t size) {
    if (place_of(file) < 0 || turns[file] != UNUSED) return;
    turns[file] = size >= 2 && !memcmp(data, TLS_HANDSHAKE, 2) ? TLS_HELLO : ORDINARY;
}

/* A thread that waits for nothing but one server, and with a timeout, expects more of its answer. */
bool begin_awaiting(const struct pollfd *file) {
    if (place_of(file->fd) < 0 || !(file->events & POLLIN) || marks[file->fd] != ANSWERED) return false;
    set_mark(file->fd, ASKED);
    return true;
}

void end_awaiting(int file) {
    if (marks[file] == ASKED) set_mark(file, ANSWERED);
}

static void note_connection(int file, const struct sockaddr *peer) {
    int port = port_of(peer), type = SOCK_STREAM;
    getsockopt(file, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof type});
    if (type == SOCK_DGRAM && port != DNS_PORT) return; /* metrics and logs get no answer */
    if (page->ports[port] == PORT_OF_CLUSTER || (page->ports[port] == PORT_OF_SERVER && is_loopback(peer))) {
        set_mark(place_of(file), PLAIN);
        note_own_port(file, PORT_OF_CLIENT);
        return;
    }
    if (page->ports[port] == PORT_OUTSIDE || page->ports[port] == PORT_CALLED) page->ports[port] = PORT_CALLED;
    else page->ports[0] = PORT_CALLED; /* the run has a port with the same number */
    if (place_of(file) >= 0) {
        ports[file] = port;
        turns[file] = UNUSED;
    }
    set_mark(place_of(file), ASKED);
    note_contact(file, ASKED);
}

int connect(int file, __CONST_SOCKADDR_ARG peer, socklen_t size) {
    int result = REAL(connect)(file, peer, size), error = errno;
    if ((!result || error == EINPROGRESS || error == EINTR) && is_joined()) note_connection(file, peer.__sockaddr__);
    errno = error;
    return result;
}

#define WRITING(function, ...) (note_contact(file, ASKED), REAL(function)(file, __VA_ARGS__))
#define READING(function, ...) ({ \
    ssize_t result = REAL(function)(file, __VA_ARGS__); \
    if (result >= 0) note_contact(file, ANSWERED); \
    result; \
})

ssize_t write(int file, const void *data, size_t size) {
    note_bytes(file, data, size);
    return WRITING(write, data, size);
}

ssize_t send(int file, const void *data, size_t size, int flags) {
    note_bytes(file, data, size);
    return WRITING(send, data, size, flags);
}

ssize_t writev(int file, const struct iovec *parts, int count) { return WRITING(writev, parts, count); }
ssize_t sendmsg(int file, const struct msghdr *message, int flags) { return WRITING(sendmsg, message, flags); }

ssize_t sendto(int file, const void *data, size_t size, int flags, __CONST_SOCKADDR_ARG peer, socklen_t peer_size) {
    return WRITING(sendto, data, size, flags, peer, peer_size);
}

ssize_t read(int file, void *data, size_t size) { return READING(read, data, size); }
ssize_t readv(int file, const struct iovec *parts, int count) { return READING(readv, parts, count); }
ssize_t recv(int file, void *data, size_t size, int flags) { return READING(recv, data, size, flags); }
ssize_t recvmsg(int file, struct msghdr *message, int flags) { return READING(recvmsg, message, flags); }

ssize_t recvfrom(int file, void *data, size_t size, int flags, __SOCKADDR_ARG peer, socklen_t *peer_size) {
    return READING(recvfrom, data, size, flags, peer, peer_size);
}

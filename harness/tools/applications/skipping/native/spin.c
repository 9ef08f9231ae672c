/* While librdkafka has records that it may not send yet, its thread polls the broker's socket without a pause. So does
 * the consumer of Kafka Streams during some long faults. The clock follows CPU time, so five minutes of that would take
 * five minutes. Such a thread is therefore made to rest now and then, as on a busy machine. It still wakes as soon as
 * one of its descriptors is ready. */
#include "clock.h"

#include <dlfcn.h>
#include <stdio.h>

/* A thread spins if it polls so often in vain, with next to no work. */
constexpr int TURNS = 100;
constexpr int MOST_TURN_NS = 10'000;
constexpr int MOST_JAVA_TURN_NS = 40'000;
/* The rest doubles from the first to the second, so a short spin is hardly late. */
constexpr int LEAST_REST_NS = 1'000'000;
constexpr int MOST_REST_NS = 64'000'000;

struct spin {
    int turns;
    int64_t began_cpu_ns, began_ns, rest_ns;
};

/* A read or a write ends both. A brief wait, or the waking of a thread, ends only the first: Java's loop wakes its
 * heartbeat thread in every turn, and competes with it for a lock. */
[[gnu::tls_model("initial-exec")]] static thread_local struct spin in_poll;
[[gnu::tls_model("initial-exec")]] static thread_local struct spin in_epoll;

void end_spin(void) { in_poll = (struct spin){}; }
void end_java_spin(void) { in_epoll = (struct spin){}; }

static int64_t cpu_ns(void) {
    struct timespec time;
    REAL(clock_gettime)(CLOCK_THREAD_CPUTIME_ID, &time);
    return time.tv_sec * SECOND_NS + time.tv_nsec;
}

/* Any other loop may do its work in very small steps. */
static bool has_broker(const struct pollfd *files, nfds_t count) {
    int error = errno;
    bool is_found = false;
    for (nfds_t i = 0; i < count && !is_found; i++) is_found = is_to_cluster(files[i].fd);
    errno = error;
    return is_found;
}

/* Elsewhere an epoll with a broker is an event loop, which runs the application's own small steps too. */
static bool is_selector_of_java_client(int file) {
    int error = errno, member;
    bool is_found = false;
    char text[160];
    snprintf(text, sizeof text, "/proc/self/fdinfo/%d", file);
    FILE *members = dlsym(RTLD_DEFAULT, "JNI_CreateJavaVM") ? fopen(text, "re") : nullptr;
    while (members && !is_found && fgets(text, sizeof text, members))
        is_found = sscanf(text, "tfd: %d", &member) == 1 && is_to_cluster(member);
    if (members) fclose(members);
    errno = error;
    return is_found;
}

/* Counts a poll. Returns for how long the thread is to rest, or 0. */
static int64_t count_turn(struct spin *spin, int ready, int64_t most_turn_ns) {
    if (!ready && ++spin->turns == 1) {
        spin->began_cpu_ns = cpu_ns();
        spin->began_ns = now_ns();
    }
    if (!ready && spin->turns < TURNS) return 0;
    struct spin ended = *spin;
    *spin = (struct spin){};
    if (ready || cpu_ns() - ended.began_cpu_ns > TURNS * most_turn_ns) return 0;
    if (now_ns() - ended.began_ns > MOST_REST_NS) return 0; /* it has slept by itself */
    if (!ended.rest_ns) return LEAST_REST_NS;
    return ended.rest_ns < MOST_REST_NS ? 2 * ended.rest_ns : MOST_REST_NS;
}

int poll_at_once(struct pollfd *files, nfds_t count) {
    int ready = REAL(poll)(files, count, 0);
    int64_t rest_ns = count_turn(&in_poll, ready, MOST_TURN_NS);
    if (!rest_ns || !has_broker(files, count)) return ready;
    ready = poll_until(now_ns() + rest_ns, files, count, nullptr);
    if (!ready) in_poll.rest_ns = rest_ns;
    return ready;
}

int epoll_at_once(int file, struct epoll_event *events, int count, const sigset_t *mask) {
    int ready = REAL(epoll_pwait)(file, events, count, 0, mask);
    int64_t rest_ns = count_turn(&in_epoll, ready, MOST_JAVA_TURN_NS);
    if (!rest_ns || !is_selector_of_java_client(file)) return ready;
    ready = epoll_until(now_ns() + rest_ns, file, events, count, mask);
    if (!ready) in_epoll.rest_ns = rest_ns;
    return ready;
}

/* While librdkafka has records that it may not send yet, its thread polls the broker's socket without a pause. The
 * clock follows CPU time, so five minutes of failing writes would take five minutes. Such a thread is therefore made to
 * rest now and then, as on a busy machine. It still wakes as soon as one of its descriptors is ready. */
#include "clock.h"

/* A thread spins if it polls so often in vain, with next to no work, and without a read, a write or a wait. */
#define TURNS 100
#define MOST_TURN_NS 10000
/* The rest doubles from the first to the second, so a short spin is hardly late. */
#define LEAST_REST_NS 1000000
#define MOST_REST_NS 64000000

static __thread struct {
    int turns;
    int64_t began_cpu_ns, rest_ns;
} spin __attribute__((tls_model("initial-exec")));

void end_spin(void) { spin.turns = spin.rest_ns = 0; }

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

int poll_at_once(struct pollfd *files, nfds_t count) {
    int ready = REAL(poll)(files, count, 0);
    if (!ready && ++spin.turns == 1) spin.began_cpu_ns = cpu_ns();
    if (!ready && spin.turns < TURNS) return 0;
    int64_t rest_ns = spin.rest_ns ? spin.rest_ns : LEAST_REST_NS;
    end_spin();
    if (ready || cpu_ns() - spin.began_cpu_ns > TURNS * MOST_TURN_NS || !has_broker(files, count)) return ready;
    ready = poll_until(now_ns() + rest_ns, files, count, NULL);
    if (!ready) spin.rest_ns = rest_ns < MOST_REST_NS ? 2 * rest_ns : rest_ns;
    return ready;
}

/* The library that puts a program on the clock of its run (LD_PRELOAD). It tells the time, and notes what each thread
 * waits for. Fencepost decides when the clock moves. Without the shared page, every function is the one of libc. */
#undef _FORTIFY_SOURCE /* its inline functions have the names of ours */
#define _GNU_SOURCE
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

constexpr int64_t SECOND_NS = 1'000'000'000;
constexpr int64_t NEVER = INT64_MAX;

/* page.py has the same constants and layout, and describes the fields. */
constexpr int WAKE_SIGNAL = 57;
constexpr int MOST_TASKS = 1 << 22;
enum port { PORT_OUTSIDE, PORT_OF_CLUSTER, PORT_OF_SERVER, PORT_OF_CLIENT, PORT_CALLED };

struct task {
    _Atomic int64_t due_ns, timers_end_ns;
    _Atomic int32_t timers, questions, asked_port, has_socket_timeout;
};

struct page {
    _Atomic int64_t floor_ns, latest_ns, lead_ns, epoch_ns, contact_ns, alone_until_ns, alone_tid;
    _Atomic uint8_t ports[1 << 16];
    struct task tasks[MOST_TASKS];
};

typedef const struct timespec *Time;

#pragma GCC visibility push(hidden)

extern struct page *page;
/* Set in place of `page` in a database: it takes only the time of day from the shared clock, and waits in real time. */
extern struct page *followed;

/* Whether this process is on the shared clock. Other libraries may call us before our constructor has run. */
bool is_joined(void);
/* Whether the shared clock stands for this one. Those of CPU time stay as they are. */
bool is_shared(clockid_t clock);
int64_t now_ns(void);
int64_t real_ns(void);
/* The moment on the shared clock after a duration, or at a time of another clock. Both end at NEVER. */
int64_t after(Time duration);
int64_t at(clockid_t clock, Time time);
/* A condition variable or a timer does not tell its clock. But the two clocks are decades apart. */
clockid_t clock_near(Time time);
struct timespec left_until(int64_t due_ns);
/* The timeout that the kernel must get for one that a database has computed. It may be stored in `copy`. */
Time for_kernel(Time time, struct timespec *copy);
bool is_valid(Time time);
void raise_to(_Atomic int64_t *value, int64_t least);

bool is_alone_until(int64_t due_ns);
void jump_to(int64_t due_ns);
void end_alone(void);

int poll_until(int64_t due_ns, struct pollfd *files, nfds_t count, const sigset_t *mask);
int poll_at_once(struct pollfd *files, nfds_t count);
int epoll_until(int64_t due_ns, int file, struct epoll_event *events, int count, const sigset_t *mask);
int epoll_at_once(int file, struct epoll_event *events, int count, const sigset_t *mask);
void end_spin(void);
void end_java_spin(void);
bool is_to_cluster(int file);
bool begin_awaiting(const struct pollfd *file);
void end_awaiting(int file);

void on_wake_signal(int number);
void reset_marks(void);
void *find_original(const char *name);

#pragma GCC visibility pop

/* The function of libc that ours hides. */
#define REAL(function) ({ \
    static void *_Atomic original; \
    if (!original) original = find_original(#function); \
    (typeof(function) *)original; \
})

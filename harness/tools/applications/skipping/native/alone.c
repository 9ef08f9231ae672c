/* KafkaJS and librdkafka have timers of 1 ms, which would need Fencepost a thousand times for each second. So a thread
 * that is woken while all others sleep may move the clock itself, up to a time that Fencepost gives it. That ends with
 * a call that can wake another thread: those here, and those in outside.c. */
#include "clock.h"

#include <pthread.h>
#include <semaphore.h>
#include <threads.h>

bool is_alone_until(int64_t due_ns) { return due_ns < page->alone_until_ns && page->alone_tid == gettid(); }

void jump_to(int64_t due_ns) {
    end_spin();
    raise_to(&page->latest_ns, due_ns);
    raise_to(&page->floor_ns, due_ns);
}

void end_alone(void) {
    end_spin();
    if (page && page->alone_until_ns) page->alone_until_ns = 0;
}

#define WAKING(function, ...) (end_alone(), REAL(function)(__VA_ARGS__))

int pthread_cond_signal(pthread_cond_t *condition) { return WAKING(pthread_cond_signal, condition); }
int pthread_cond_broadcast(pthread_cond_t *condition) { return WAKING(pthread_cond_broadcast, condition); }
int cnd_signal(cnd_t *condition) { return WAKING(cnd_signal, condition); }
int cnd_broadcast(cnd_t *condition) { return WAKING(cnd_broadcast, condition); }
int sem_post(sem_t *semaphore) { return WAKING(sem_post, semaphore); }
int kill(pid_t process, int number) { return WAKING(kill, process, number); }

int pthread_create(pthread_t *thread, const pthread_attr_t *kind, void *(*run)(void *), void *argument) {
    return WAKING(pthread_create, thread, kind, run, argument);
}

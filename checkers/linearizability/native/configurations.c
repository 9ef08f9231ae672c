/* Storage for configurations: pools, the set of visited configurations, and paths. */
#include "search.h"

Configuration *pool_add(Pool *pool, const Layout *layout, const Configuration *one) {
    if (pool->count == pool->room) {
        size_t room = pool->room ? 2 * pool->room : 16;
        char *bytes = PyMem_Realloc(pool->bytes, room * layout->bytes);
        if (!bytes) return (Configuration *)PyErr_NoMemory();
        pool->bytes = bytes;
        pool->room = room;
    }
    Configuration *added = pool_at(pool, layout, pool->count++);
    if (one) memcpy(added, one, layout->bytes);
    return added;
}

/* --- visited configurations --------------------------------------------------------------------------------------- */

static size_t hash_of(const Layout *layout, const Configuration *one) {
    uint64_t hash = mix((uint64_t)(uint32_t)one->place << 32 | (uint32_t)one->state);
    for (int i = 0; i < layout->live; i++) hash = mix(hash ^ one->masks[i]);
    return hash;
}

static int grow(Tried *tried, const Layout *layout) {
    size_t room = tried->room ? 2 * tried->room : 64;
    uint32_t *next = PyMem_Realloc(tried->next, room * sizeof *next);
    if (next) tried->next = next;
    uint32_t *heads = PyMem_Realloc(tried->heads, room * sizeof *heads);
    if (heads) tried->heads = heads;
    if (!next || !heads || room >= UINT32_MAX) {
        PyErr_NoMemory();
        return FAILED;
    }
    tried->room = tried->head_count = room;
    memset(heads, 0, room * sizeof *heads);
    for (size_t place = 0; place < tried->pool.count; place++) {
        uint32_t *head = &heads[hash_of(layout, pool_at(&tried->pool, layout, place)) & (room - 1)];
        next[place] = *head;
        *head = (uint32_t)place + 1;
    }
    return 0;
}

int tried_add(Tried *tried, const Layout *layout, const Configuration *one) {
    size_t count = tried->pool.count;
    if (count == tried->room && grow(tried, layout) < 0) return FAILED;
    uint32_t *head = &tried->heads[hash_of(layout, one) & (tried->head_count - 1)];
    for (uint32_t at = *head; at; at = tried->next[at - 1]) {
        const Configuration *other = pool_at(&tried->pool, layout, at - 1);
        tried->compared++;
        if (other->state == one->state && other->place == one->place && other->idle <= one->idle
            && !memcmp(other->masks, one->masks, (size_t)layout->live * sizeof(Word))
            && mask_within(other->masks + layout->live, one->masks + layout->live, layout->crashed))
            return 0;
    }
    if (!pool_add(&tried->pool, layout, one)) return FAILED;
    tried->next[count] = *head;
    *head = (uint32_t)count + 1;
    return 1;
}

void tried_clear(Tried *tried) {
    tried->pool.count = 0;
    memset(tried->heads, 0, tried->head_count * sizeof *tried->heads);
}

void tried_free(Tried *tried) {
    PyMem_Free(tried->pool.bytes);
    PyMem_Free(tried->next);
    PyMem_Free(tried->heads);
}

size_t tried_bytes(const Tried *tried, const Layout *layout) {
    return tried->pool.room * layout->bytes + tried->room * sizeof *tried->next + tried->head_count * sizeof *tried->heads;
}

/* --- paths -------------------------------------------------------------------------------------------------------- */

uint32_t paths_add(Paths *paths, uint32_t before, int32_t step) {
    if (!paths->count) paths->count = 1;
    if (paths->count >= paths->room) {
        size_t room = paths->room ? 2 * paths->room : 256;
        Step *steps = room > UINT32_MAX ? nullptr : PyMem_Realloc(paths->steps, room * sizeof *steps);
        if (!steps) {
            PyErr_NoMemory();
            return 0;
        }
        paths->steps = steps;
        paths->room = room;
    }
    paths->steps[paths->count] = (Step){step, before};
    return (uint32_t)paths->count++;
}

int paths_collect(Paths *paths, const Layout *layout, Pool *const *pools, int pool_count) {
    /* Each step is stored after its predecessor, so one pass can compact the steps that are still needed. */
    uint32_t *moved = PyMem_Calloc(paths->count + 1, sizeof *moved);
    if (!moved) {
        PyErr_NoMemory();
        return FAILED;
    }
    for (int p = 0; p < pool_count; p++)
        for (size_t i = 0; i < pools[p]->count; i++)
            for (uint32_t at = pool_at(pools[p], layout, i)->path; at && !moved[at]; at = paths->steps[at].before)
                moved[at] = 1;
    uint32_t count = 1;
    for (size_t at = 1; at < paths->count; at++) {
        if (!moved[at]) continue;
        paths->steps[count] = (Step){paths->steps[at].step, moved[paths->steps[at].before]};
        moved[at] = count++;
    }
    for (int p = 0; p < pool_count; p++)
        for (size_t i = 0; i < pools[p]->count; i++) {
            Configuration *one = pool_at(pools[p], layout, i);
            one->path = moved[one->path];
        }
    PyMem_Free(moved);
    paths->count = paths->kept = count;
    return 0;
}

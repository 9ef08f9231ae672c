/* Finds the reads for which the current order breaks causal consistency.
 *
 * That takes a writer of the read's key that is placed after its source, and is an ancestor of its reader. In a good
 * order few writers lie between the two. So ancestors are computed for one block of the order at a time, a bit each,
 * and only as far as a read asks. Unlike with vector clocks, the memory does not grow with the number of sessions.
 *
 * A read that one round has found in order is *cleared*. The next round looks only for writers that have passed its
 * source since. */

#include "kernel.h"

/* Returns whether a query has writers left that could break it. */
static inline bool is_open(const History *h, const Query *query) {
    return query->writer < h->writers_end[h->key[query->step]] && h->writers[query->writer] <= query->horizon &&
           (query->cleared == MOST_ROWS || h->earliest[query->writer] < query->cleared);
}

/* For each index of `writers`: the first place that this or a later writer of the key had in the last round. */
static void find_earliest(History *h) {
    RESIZE(h, h->earliest, h->writers_of[h->keys.used]);
    for (size_t key = 0; key < h->keys.used; key++)
        for (Id at = h->writers_end[key] - 1, place = MOST_ROWS; at >= h->writers_of[key]; at--, tick(h))
            h->earliest[at] = place = Py_MIN(place, h->earlier_place[h->order[h->writers[at]]]);
}

static inline void enqueue(History *h, Id query) {
    Id *waiting = &h->waiting[h->writers[h->queries[query].writer] / BLOCK];
    h->queries[query].next = *waiting;
    *waiting = query;
}

/* Lists each query in `waiting`, under the block of its first writer. */
static void list_queries(History *h) {
    Id count = 0, room = 0;
    Id *last_writer = FILL(h, h->by_key, h->keys.used, NONE);
    FILL(h, h->waiting, h->transactions / BLOCK + 1, NONE);
    EACH_TRANSACTION(h, place) {
        Id t = h->order[place], horizon = NONE;
        if (h->outcome[t] == FAIL) continue;
        EACH_EDGE(h, e, h->parents_of[t]) horizon = Py_MAX(horizon, h->place[h->edges[e].before]);
        EACH_STEP(h, s, t) {
            if (h->is_write[s]) last_writer[h->key[s]] = place;
            if (h->source[s] == NONE) continue;
            Id source = h->source[s] == INITIAL ? NONE : h->place[h->source[s]];
            bool was_cleared = h->is_cleared[s];
            h->is_cleared[s] = true;
            if (last_writer[h->key[s]] <= source || (was_cleared && source == NONE)) continue;
            Id cleared = was_cleared ? h->earlier_place[h->source[s]] : MOST_ROWS;
            Query query = {s, first_writer_after(h, h->key[s], source), horizon, cleared, NONE};
            if (!is_open(h, &query)) continue;
            if (count == room) {
                room = more_room(h, room);
                RESIZE(h, h->queries, room);
            }
            h->queries[count] = query;
            enqueue(h, count++);
        }
    }
}

/* Returns the ancestors of a transaction in the block from `begin`. `past` must reach to its last parent. */
static inline Bits ancestors(History *h, Id t, Id begin) {
    Bits bits = {{}};
    EACH_EDGE(h, e, h->parents_of[t]) {
        Id offset = h->place[h->edges[e].before] - begin;
        if (offset >= 0)
            for (int word = 0; word < BLOCK_WORDS; word++) bits.words[word] |= h->past[offset].words[word];
    }
    return bits;
}

/* Adds the constraints of one query in this block, except for ancestors of its other writers. A query that has found
 * one waits for the next round, because a cycle may have closed already. */
static void answer(History *h, Id number, Bits visible, Id begin) {
    Query *query = &h->queries[number];
    Id first = query->writer, end = h->writers_end[h->key[query->step]];
    Id last_place = Py_MIN(query->horizon, begin + BLOCK - 1);
    while (query->writer < end && h->writers[query->writer] <= last_place) query->writer++;
    for (Id at = query->writer - 1; at >= first; at--, tick(h)) {
        Id offset = h->writers[at] - begin;
        if (!(visible.words[offset / 64] >> offset % 64 & 1)) continue;
        require_before(h, h->order[begin + offset], query->step, CAUSAL_PAST);
        for (int word = 0; word < BLOCK_WORDS; word++) visible.words[word] &= ~h->past[offset].words[word];
        h->is_cleared[query->step] = false;
    }
    if (h->is_cleared[query->step] && is_open(h, query)) enqueue(h, number);
}

void require_causal_past(History *h, bool is_first_round) {
    list_writers(h);
    if (is_first_round) FILL(h, h->is_cleared, h->steps, false);
    else find_earliest(h);
    list_queries(h);
    RESIZE(h, h->earlier_place, h->transactions);
    memcpy(h->earlier_place, h->place, (size_t)h->transactions * sizeof(Id));
    /* For each place from the block's beginning on: its transaction and its ancestors, if they are in the block. */
    RESIZE(h, h->past, h->transactions);
    for (Id begin = 0; begin < h->transactions && h->cases < MOST_CASES; begin += BLOCK) {
        Id known = 0, reader = NONE;
        Bits visible = {{}};
        for (Id query = h->waiting[begin / BLOCK], next; query != NONE; query = next) {
            for (; begin + known <= h->queries[query].horizon; known++, tick(h)) {
                h->past[known] = ancestors(h, h->order[begin + known], begin);
                if (known < BLOCK) h->past[known].words[known / 64] |= (uint64_t)1 << known % 64;
            }
            if (reader != h->owner[h->queries[query].step]) {
                reader = h->owner[h->queries[query].step];
                visible = ancestors(h, reader, begin);
            }
            next = h->queries[query].next;
            answer(h, query, visible, begin);
        }
    }
}

/* The graph of the commits that must precede others: its topological order, and the suspects of its cycles. */

#include "kernel.h"

/* The place of a transaction that is being sorted. */
enum { ON_STACK = -2 };

static inline void add_edge(History *h, Id before, Id after, Id reader) {
    if (h->edge_count == h->edge_room) {
        h->edge_room = more_room(h, h->edge_room);
        RESIZE(h, h->edges, h->edge_room);
    }
    h->edges[h->edge_count] = (Edge){before, reader, h->edges_of[after]};
    h->edges_of[after] = h->edge_count++;
}

/* Begins a graph with the reads-from edges, and perhaps those of the sessions. */
void link_parents(History *h, bool has_sessions) {
    h->edge_count = 0;
    FILL(h, h->edges_of, h->transactions, NONE);
    RESIZE(h, h->parents_of, h->transactions);
    EACH_TRANSACTION(h, t) {
        EACH_STEP(h, s, t) if (h->source[s] >= 0) add_edge(h, h->source[s], t, READS_FROM);
        if (has_sessions && h->previous[t] != NONE) add_edge(h, h->previous[t], t, SESSION);
        h->parents_of[t] = h->edges_of[t];
    }
}

/* Finds a shortest path with at least one edge, which must exist, and marks the ends of its edges. Session order is
 * transitive, so it needs no transaction in between. Returns the number of constraints on it, which go into `found`.
 *
 * lists: `edges_of`, or `parents_of`, which has no constraints. */
static Id mark_path(History *h, Id start, Id end, const Id *lists, Id *found) {
    Id *following = h->following;
    Id queued = 0, count = 0;
    h->queue[queued++] = end;
    for (Id at = 0; h->reached_by[start] == NONE; at++) EACH_EDGE(h, e, lists[h->queue[at]]) {
        Id before = h->edges[e].before;
        if (h->reached_by[before] != NONE) continue;
        h->reached_by[before] = e;
        following[before] = h->queue[at];
        h->queue[queued++] = before;
    }
    Id t = start;
    do {
        Id reader = h->edges[h->reached_by[t]].reader;
        if (reader != SESSION) h->is_suspect[t] = h->is_suspect[following[t]] = true;
        if (reader >= 0) found[count++] = h->reached_by[t];
    } while ((t = following[t]) != end);
    while (queued) h->reached_by[h->queue[--queued]] = NONE;
    return count;
}

/* Only an invalid history needs the memory for paths. */
static void begin_case(History *h) {
    if (h->cases++) return;
    FILL(h, h->reached_by, h->transactions, NONE);
    RESIZE(h, h->following, h->transactions);
    RESIZE(h, h->cycle, h->transactions);
    RESIZE(h, h->queue, h->transactions + 1);
}

static void mark_visible(History *h, Id writer, Id reader, Visibility visibility) {
    h->is_suspect[writer] = h->is_suspect[reader] = true;
    if (visibility == CAUSAL_PAST) mark_path(h, writer, reader, h->parents_of, nullptr);
}

static void mark_cycle(History *h, Id through, Visibility visibility) {
    begin_case(h);
    for (Id count = mark_path(h, through, through, h->edges_of, h->cycle); count--;)
        mark_visible(h, h->edges[h->cycle[count]].before, h->edges[h->cycle[count]].reader, visibility);
}

/* The axiom of all levels: a writer of the read's key that is visible to it commits before its source. */
void require_before(History *h, Id writer, Id read, Visibility visibility) {
    Id source = h->source[read], reader = h->owner[read];
    if (source != INITIAL) {
        if (source == writer) return;
        add_edge(h, writer, source, reader);
        h->is_order_broken |= h->place[writer] > h->place[source];
    } else if (h->cases < MOST_CASES && !h->is_suspect[reader]) {
        begin_case(h);
        mark_visible(h, writer, reader, visibility);
    }
}

/* Sorts `order` by a depth-first search, which changes it little. Returns false if the graph has a cycle. */
bool sort_commits(History *h, Visibility visibility, bool marks_cycles) {
    RESIZE(h, h->roots, h->transactions);
    RESIZE(h, h->stack, h->transactions);
    RESIZE(h, h->cursor, h->transactions); /* the next edge of each transaction on the stack */
    FILL(h, h->place, h->transactions, NONE);
    memcpy(h->roots, h->order, (size_t)h->transactions * sizeof(Id));
    Id sorted = 0;
    bool is_acyclic = true;
    h->is_order_broken = false;
    EACH_TRANSACTION(h, at) {
        Id top = -1, next = h->roots[at];
        for (;; tick(h)) {
            if (h->place[next] == NONE) {
                h->place[next] = ON_STACK;
                h->stack[++top] = next;
                h->cursor[top] = h->edges_of[next];
            } else if (h->place[next] == ON_STACK) {
                is_acyclic = false;
                if (marks_cycles && h->cases < MOST_CASES && !h->is_suspect[next]) mark_cycle(h, next, visibility);
            }
            for (; top >= 0 && h->cursor[top] == NONE; top--) {
                h->place[h->stack[top]] = sorted;
                h->order[sorted++] = h->stack[top];
            }
            if (top < 0) break;
            next = h->edges[h->cursor[top]].before;
            h->cursor[top] = h->edges[h->cursor[top]].next;
        }
    }
    return is_acyclic;
}

/* Fills `writers` for the current order. */
void list_writers(History *h) {
    FILL(h, h->writers_of, h->keys.used + 1, 0);
    RESIZE(h, h->writers_end, h->keys.used);
    for (Id s = 0; s < h->steps; s++) h->writers_of[h->key[s] + 1] += h->is_write[s];
    for (size_t key = 0; key < h->keys.used; key++) {
        h->writers_end[key] = h->writers_of[key];
        h->writers_of[key + 1] += h->writers_of[key];
    }
    RESIZE(h, h->writers, h->writers_of[h->keys.used]);
    EACH_TRANSACTION(h, place) {
        if (h->outcome[h->order[place]] == FAIL) continue;
        EACH_STEP(h, s, h->order[place])
            if (h->is_write[s] && !h->is_overwritten[s]) h->writers[h->writers_end[h->key[s]]++] = place;
    }
}

/* Returns an index of `writers`, or the key's `writers_end` if no later transaction writes it. */
Id first_writer_after(const History *h, Id key, Id place) {
    Id low = h->writers_of[key], high = h->writers_end[key];
    while (low < high) {
        Id middle = low + (high - low) / 2;
        if (h->writers[middle] > place) high = middle;
        else low = middle + 1;
    }
    return low;
}

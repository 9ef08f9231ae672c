/* The operations that are pending at a return (../pure/window.py), and the moves between configurations
 * (../pure/expansion.py). */
#include "search.h"

constexpr int TIMELY_EVENTS = 6; /* as in ../pure/timely_search.py */

/* --- the window --------------------------------------------------------------------------------------------------- */

static void insert(Moves *moves, const Pending *pending) {
    Window *window = &moves->window;
    if (pending->pure) {
        window->pure[window->pure_count++] = *pending;
        return;
    }
    int32_t place = window->active_count++;
    for (; place && window->active[place - 1].deadline > pending->deadline; place--)
        window->active[place] = window->active[place - 1];
    window->active[place] = *pending;
}

static void take_out(Moves *moves, const Pending *pending) {
    Window *window = &moves->window;
    Pending *list = pending->pure ? window->pure : window->active;
    int32_t *count = pending->pure ? &window->pure_count : &window->active_count;
    int32_t place = 0;
    while (list[place].operation != pending->operation) place++;
    memmove(list + place, list + place + 1, (size_t)(--*count - place) * sizeof *list);
}

/* Process the calls up to the next return. */
static void take_calls(Moves *moves) {
    Part *part = moves->part;
    Window *window = &moves->window;
    for (; window->position < part->event_count; window->position++) {
        int32_t event = part->events[window->position];
        if (event < 0) {
            window->returning = -1 - event;
            return;
        }
        Pending *pending = &part->pendings[event];
        if (pending->slot < 0)
            window->called[-1 - pending->slot]++;
        else
            insert(moves, pending);
    }
    window->returning = -1;
}

void window_advance(Moves *moves) {
    Window *window = &moves->window;
    take_out(moves, &moves->part->pendings[window->returning]);
    window->position++;
    window->place++;
    window->fresh = window->pure_count;
    take_calls(moves);
}

void window_retreat(Moves *moves, int32_t place) {
    Part *part = moves->part;
    Window *window = &moves->window;
    while (window->place > place) {
        int32_t event = part->events[--window->position];
        Pending *pending = &part->pendings[event < 0 ? -1 - event : event];
        if (event < 0) {
            insert(moves, pending);
            window->place--;
        } else if (pending->slot < 0)
            window->called[-1 - pending->slot]--;
        else
            take_out(moves, pending);
    }
    window->returning = -1 - part->events[window->position];
    window->fresh = 0;
}

/* --- setup and cleanup -------------------------------------------------------------------------------------------- */

int moves_begin(Moves *moves, Part *part) {
    moves->part = part;
    Layout *layout = &moves->layout;
    layout->live = (part->width + 63) / 64;
    layout->crashed = (part->crashed_bits + 63) / 64;
    if (!layout->live) layout->live = 1;
    layout->bytes = offsetof(Configuration, masks) + (size_t)(layout->live + layout->crashed) * sizeof(Word);
    Window *window = &moves->window;
    size_t width = (size_t)part->width + 1;
    window->pure = PyMem_Malloc(width * sizeof *window->pure);
    window->active = PyMem_Malloc(width * sizeof *window->active);
    window->called = PyMem_Calloc((size_t)part->crashed_count + 1, sizeof *window->called);
    moves->spare = PyMem_Calloc(1, layout->bytes);
    if (!window->pure || !window->active || !window->called || !moves->spare) {
        PyErr_NoMemory();
        return FAILED;
    }
    moves->fixed_bytes = 2 * width * sizeof *window->pure + (size_t)part->crashed_count * sizeof *window->called;
    take_calls(moves);
    return 0;
}

void moves_free(Moves *moves) {
    PyMem_Free(moves->window.pure);
    PyMem_Free(moves->window.active);
    PyMem_Free(moves->window.called);
    PyMem_Free(moves->spare);
    PyMem_Free(moves->found.bytes);
    PyMem_Free(moves->paths.steps);
}

size_t moves_bytes(const Moves *moves) {
    return moves->fixed_bytes + moves->found.room * moves->layout.bytes + moves->paths.room * sizeof(Step);
}

/* --- moves -------------------------------------------------------------------------------------------------------- */

Configuration *moves_first(Moves *moves, Pool *pool) {
    Configuration *first = pool_add(pool, &moves->layout, nullptr);
    if (!first) return nullptr;
    memset(first, 0, moves->layout.bytes);
    first->state = moves->part->initial;
    return first;
}

static int extend(Moves *moves, Configuration *one, int32_t step) {
    uint32_t place = paths_add(&moves->paths, one->path, step);
    one->path = place;
    return place ? 0 : FAILED;
}

int moves_enter(Moves *moves, Configuration *one, int32_t from) {
    Window *window = &moves->window;
    for (int32_t i = from; i < window->pure_count; i++) {
        const Pending *pending = &window->pure[i];
        if (mask_has(done_of(one), pending->slot)) continue;
        int32_t after = memo_next(moves->part->memo, one->state, pending->class_id);
        if (after == FAILED) return FAILED;
        if (after != one->state) continue;
        mask_add(done_of(one), pending->slot);
        one->idle = 0;
        if (extend(moves, one, pending->operation) < 0) return FAILED;
    }
    return 0;
}

/* Append to `found` the configuration with one more operation linearized. */
static int add_successor(
    Moves *moves, const Configuration *from, int32_t state, int slot, int bit, int32_t operation, int idle) {
    Configuration *one = pool_add(&moves->found, &moves->layout, from);
    if (!one) return FAILED;
    one->state = state;
    one->entered = one->rest = 0;
    one->idle = (unsigned)idle;
    if (slot >= 0) mask_add(done_of(one), slot);
    else mask_add(crashed_of(one, &moves->layout), bit);
    if (slot < 0 && one->crashed_here < 3) one->crashed_here++;
    if (extend(moves, one, operation) < 0) return FAILED;
    return state == from->state ? 0 : moves_enter(moves, one, 0);
}

/* Count the called crashed operations of a class that are used. They are used from the lowest bit up. */
static int used_of(const Word *crashed, const CrashedClass *class, int32_t called) {
    int32_t used = 0;
    while (used < called && mask_has(crashed, class->shift + used)) used++;
    return used;
}

/* Try a pending operation, once for each class. Return the next state, REFUSED or FAILED. */
static int32_t try(Moves *moves, const Configuration *from, int32_t class_id) {
    Memo *memo = moves->part->memo;
    if (memo->classes[class_id].tried == memo->stamp) return REFUSED;
    memo->classes[class_id].tried = memo->stamp;
    return memo_next(memo, from->state, class_id);
}

/* Return whether even the latest call of this class was long ago. */
static int is_late(const Moves *moves, const CrashedClass *class, int32_t called) {
    const Part *part = moves->part;
    int32_t call = part->pendings[part->crashed_members[class->first + called - 1]].deadline;
    return moves->window.position - call > (int64_t)TIMELY_EVENTS * part->width;
}

/* Add the move of the first operation that outlasts all calls, if the current return does not. */
static int add_lasting(Moves *moves, const Configuration *from) {
    const Window *window = &moves->window;
    for (int32_t i = 0; window->position < moves->part->last_call && i < window->active_count; i++) {
        const Pending *pending = &window->active[i];
        if (pending->deadline < moves->part->last_call || mask_has(from->masks, pending->slot)) continue;
        int32_t after = memo_next(moves->part->memo, from->state, pending->class_id);
        if (after == REFUSED) continue;
        return after == FAILED ? FAILED : add_successor(moves, from, after, pending->slot, -1, pending->operation, 0);
    }
    return 0;
}

int moves_successors(Moves *moves, const Configuration *from, int first_only) {
    Part *part = moves->part;
    const Window *window = &moves->window;
    const Word *crashed = from->masks + moves->layout.live;
    moves->found.count = 0;
    part->memo->stamp++;
    if (part->memo->has_state_sets && add_lasting(moves, from) < 0) return FAILED;
    /* A pure operation that is legal but not done narrows a set of states. */
    for (int32_t i = 0; part->memo->has_state_sets && i < window->pure_count; i++) {
        const Pending *pending = &window->pure[i];
        if (mask_has(from->masks, pending->slot)) continue;
        int32_t after = memo_next(part->memo, from->state, pending->class_id);
        if (after == REFUSED) continue;
        if (after == FAILED || add_successor(moves, from, after, pending->slot, -1, pending->operation, 0) < 0)
            return FAILED;
    }
    /* Order: the returning operation, then operations that may be illegal later, then blind overwrites. */
    for (int blind = 0; blind < 2; blind++) {
        for (int32_t i = 0; i < window->active_count; i++) {
            const Pending *pending = &window->active[i];
            if ((i && pending->blind) != blind || mask_has(from->masks, pending->slot)) continue;
            if (from->idle && pending->blind) continue;
            int32_t after = try(moves, from, pending->class_id);
            if (after == FAILED) return FAILED;
            if (after == REFUSED) continue;
            if (add_successor(moves, from, after, pending->slot, -1, pending->operation, 0) < 0) return FAILED;
            if (first_only) return 0;
        }
        for (int32_t i = 0; i < part->crashed_count && window->called[i]; i++) { /* sorted by their first calls */
            const CrashedClass *class = &part->crashed[i];
            int32_t called = window->called[i], used = used_of(crashed, class, called);
            if (class->blind != blind || used == called || (from->idle && blind)) continue;
            if (from->crashed_here >= moves->late_limit && is_late(moves, class, called)) continue;
            int32_t after = try(moves, from, class->class_id);
            if (after == FAILED) return FAILED;
            if (after == REFUSED || after == from->state) continue;
            if (add_successor(moves, from, after, -1, class->shift + used,
                              part->crashed_members[class->first + used], blind) < 0)
                return FAILED;
            if (first_only) return 0;
        }
    }
    return 0;
}

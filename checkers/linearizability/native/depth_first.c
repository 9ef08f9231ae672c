/* The depth-first search (../pure/depth_first.py) and its variants (../pure/lookahead_search.py and
 * ../pure/timely_search.py).
 *
 * The stack holds configurations that are not tried yet. It also holds configurations marked `rest`, of which only
 * the first move was tried. Their other moves are generated on backtracking, which is rare in a valid history. */
#include "search.h"

constexpr int FURTHEST_KEPT = 1024;

/* as in ../pure/lookahead_search.py */
constexpr int SPAN = 32;
constexpr int PATIENCE = 64;
constexpr int TRIES = 64;
constexpr int EQUALLY = 4;
constexpr int ODDS = 4;
constexpr int BEHIND = 3;
constexpr int MOST_LATE = 2; /* as in ../pure/timely_search.py */

static int push(Search *search, const Configuration *one) {
    return pool_add(&search->stack, &search->moves.layout, one) ? 0 : FAILED;
}

/* Skip the returns of operations that are already linearized. */
static int settle(Search *search, Configuration *one) {
    Moves *moves = &search->moves;
    Window *window = &moves->window;
    uint64_t passed = 0;
    while (window->returning >= 0) {
        int slot = moves->part->pendings[window->returning].slot;
        if (!mask_has(done_of(one), slot)) break;
        mask_drop(done_of(one), slot);
        one->idle = one->crashed_here = 0;
        one->entered = 1;
        window_advance(moves);
        if (moves_enter(moves, one, window->fresh) < 0) return FAILED;
        passed++;
    }
    search->spent += passed / 4;
    one->place = window->place;
    return 0;
}

/* Save a checkpoint for restarts, one for every SPAN returns. */
static void keep(Search *search, const Configuration *one) {
    const Layout *layout = &search->moves.layout;
    Configuration *kept = pool_at(&search->lookahead.kept, layout, (size_t)(one->place / SPAN));
    if (kept->place < 0 || one->place <= kept->place) memcpy(kept, one, layout->bytes);
}

static int begin_keeping(Search *search) {
    const Layout *layout = &search->moves.layout;
    Pool *kept = &search->lookahead.kept;
    for (int32_t i = 0; i <= search->moves.part->return_count / SPAN; i++) {
        Configuration *one = pool_add(kept, layout, nullptr);
        if (!one) return FAILED;
        memset(one, 0, layout->bytes);
        one->place = -1;
    }
    search->lookahead.reached = -1;
    return 0;
}

/* Mark the configuration as visited. Return 0 if a dominating one was visited at this return. */
static int remember(Search *search, const Configuration *one) {
    const Layout *layout = &search->moves.layout;
    if (search->kind == LOOKAHEAD_SEARCH && one->place > search->lookahead.reached) {
        search->lookahead.reached = one->place;
        search->lookahead.limit = search->explored + PATIENCE;
        search->lookahead.tries = 0;
    }
    uint64_t compared = search->tried.compared;
    int added = tried_add(&search->tried, layout, one);
    search->explored++;
    search->spent += 1 + (search->tried.compared - compared) / 16;
    if (added <= 0 || !one->entered) return added;
    if (search->kind == LOOKAHEAD_SEARCH) keep(search, one);
    if (one->place < search->placed) return added;
    if (one->place > search->placed || search->is_furthest_stale) {
        search->is_furthest_stale = 0;
        search->placed = one->place;
        search->furthest.count = 0;
    }
    if (search->furthest.count < FURTHEST_KEPT && !pool_add(&search->furthest, layout, one)) return FAILED;
    return 1;
}

/* Return the next number of a fixed pseudo-random sequence (Knuth's MMIX linear congruential generator). */
static uint32_t next_random(Lookahead *lookahead) {
    lookahead->random_state = lookahead->random_state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(lookahead->random_state >> 33);
}

/* Push all moves except the first `from`, with the best move on top. The lookahead search drops hopeless moves, and
 * sometimes promotes a random one. */
static int push_moves(Search *search, const Configuration *one, size_t from) {
    Lookahead *lookahead = &search->lookahead;
    Pool *found = &search->moves.found;
    const Layout *layout = &search->moves.layout;
    if (moves_successors(&search->moves, one, 0) < 0) return FAILED;
    size_t kept = from, count = found->count;
    for (size_t i = from; i < count; i++) {
        Configuration *move = pool_at(found, layout, i);
        if (search->kind == LOOKAHEAD_SEARCH && lookahead_is_hopeless(search, one->state, move)) continue;
        memmove(pool_at(found, layout, kept++), move, layout->bytes);
    }
    search->spent += (count - from) / (search->kind == LOOKAHEAD_SEARCH ? 4 : 16);
    size_t others = kept > from ? kept - from - 1 : 0, preferred = from;
    if (lookahead->tries && others && next_random(lookahead) % ODDS == 0)
        preferred = from + 1 + next_random(lookahead) % (others < BEHIND ? others : BEHIND);
    for (size_t i = kept; i-- > from;)
        if (i != preferred && push(search, pool_at(found, layout, i)) < 0) return FAILED;
    return kept > from ? push(search, pool_at(found, layout, preferred)) : 0;
}

/* If the first move linearizes the returning operation, push only that move and a `rest` marker. Otherwise push all
 * moves. */
static int push_first(Search *search, Configuration *one) {
    Moves *moves = &search->moves;
    /* The order of the pure operations changes on backtracking, so a move of theirs is not the first one twice. */
    int may_narrow = moves->part->memo->has_state_sets && moves->window.pure_count;
    if (search->lookahead.tries || may_narrow) return push_moves(search, one, 0);
    if (moves_successors(moves, one, 1) < 0) return FAILED;
    if (!moves->found.count) return 0;
    Configuration *first = pool_at(&moves->found, &moves->layout, 0);
    if (!mask_has(done_of(first), moves->part->pendings[moves->window.returning].slot)) return push_moves(search, one, 0);
    one->rest = 1;
    if (push(search, one) < 0) return FAILED;
    return search->kind == LOOKAHEAD_SEARCH && lookahead_is_hopeless(search, one->state, first) ? 0 : push(search, first);
}

/* Keep the linearization of a user's model, which is replayed. Return ACCEPTED. */
static int keep_order(Moves *moves, const Configuration *one) {
    Part *part = moves->part;
    if (!part->memo->contract) return ACCEPTED;
    Py_XSETREF(part->order, PyList_New(0));
    for (uint32_t at = one->path; part->order && at; at = moves->paths.steps[at].before) {
        PyObject *operation = PySequence_GetItem((PyObject *)part, moves->paths.steps[at].step);
        if (!operation || PyList_Append(part->order, operation) < 0) Py_CLEAR(part->order);
        Py_XDECREF(operation);
    }
    return !part->order || PyList_Reverse(part->order) < 0 ? FAILED : ACCEPTED;
}

/* Pop a configuration and expand it. Return ACCEPTED or RUNNING. */
static int step(Search *search) {
    Moves *moves = &search->moves;
    Configuration *one = moves->spare;
    memcpy(one, pool_at(&search->stack, &moves->layout, --search->stack.count), moves->layout.bytes);
    if (moves->window.place != one->place) window_retreat(moves, one->place);
    if (one->rest) {
        one->rest = 0;
        return push_moves(search, one, 1) < 0 ? FAILED : RUNNING;
    }
    if (settle(search, one) < 0) return FAILED;
    if (moves->window.returning < 0) return keep_order(moves, one);
    int added = remember(search, one);
    if (added < 0 || (added && push_first(search, one) < 0)) return FAILED;
    return RUNNING;
}

static int start(Search *search) {
    Moves *moves = &search->moves;
    Configuration *first = moves_first(moves, &search->stack);
    if (!first || moves_enter(moves, first, 0) < 0) return FAILED;
    first->entered = 1;
    search->begun = 1;
    return search->kind == LOOKAHEAD_SEARCH ? begin_keeping(search) : 0;
}

/* Start the timely search again with a higher limit. Return RUNNING or GAVE_UP. */
static int allow_later(Search *search) {
    if (search->moves.late_limit == MOST_LATE) return GAVE_UP;
    search->moves.late_limit++;
    search->is_furthest_stale = 1;
    tried_clear(&search->tried);
    window_retreat(&search->moves, 0);
    return start(search) < 0 ? FAILED : RUNNING;
}

/* Handle an empty stack, or a lookahead search that is out of patience. Return REJECTED, GAVE_UP, or RUNNING after a
 * restart from a checkpoint. */
static int end(Search *search) {
    Lookahead *lookahead = &search->lookahead;
    if (search->kind == TIMELY_SEARCH) return allow_later(search);
    if (search->kind != LOOKAHEAD_SEARCH) return REJECTED;
    if (!lookahead->has_left || lookahead->tries == TRIES) return GAVE_UP;
    int32_t blocks = 1 << lookahead->tries / EQUALLY, number = lookahead->reached / SPAN + 1 - blocks;
    if (number < 0) number = 0;
    while (pool_at(&lookahead->kept, &search->moves.layout, (size_t)number)->place < 0) number--;
    const Configuration *kept = pool_at(&lookahead->kept, &search->moves.layout, (size_t)number);
    lookahead->tries++;
    lookahead->limit = search->explored + PATIENCE + 2 * (uint64_t)(lookahead->reached - kept->place);
    while (search->moves.window.place < kept->place) window_advance(&search->moves);
    tried_clear(&search->tried);
    search->stack.count = 0;
    return push(search, kept) < 0 ? FAILED : RUNNING;
}

int depth_first_advance(Search *search) {
    Moves *moves = &search->moves;
    if (search->kind == LOOKAHEAD_SEARCH && !search->lookahead.is_learnt) {
        int learnt = lookahead_learn(search);
        if (learnt != ACCEPTED) return learnt;
    }
    if (!search->begun && start(search) < 0) return FAILED;
    int progress = RUNNING;
    while (progress == RUNNING && search->spent < search->allowed) {
        if (search->stack.count && search->kind == LOOKAHEAD_SEARCH && search->explored > search->lookahead.limit) {
            search->lookahead.has_left = 1;
            search->stack.count = 0;
        }
        if (!search->stack.count) {
            progress = end(search);
            continue;
        }
        uint64_t asked = moves->part->memo->asked;
        progress = step(search);
        search->spent += ASKING * (moves->part->memo->asked - asked);
        if (progress == RUNNING && paths_are_due(&moves->paths)) {
            Pool *roots[] = {&search->stack, &search->furthest, &search->lookahead.kept};
            if (paths_collect(&moves->paths, &moves->layout, roots, 3) < 0) progress = FAILED;
        }
    }
    return progress;
}

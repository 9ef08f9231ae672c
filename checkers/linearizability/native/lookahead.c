/* Detects configurations that must fail, because a state that is still needed cannot occur again. See
 * ../pure/lookahead.py. */
#include "search.h"

constexpr int STATES = 512; /* as in ../pure/lookahead.py */
constexpr int QUESTIONS = 400'000;
constexpr int NONE = -1;
constexpr int SEVERAL = -2;
constexpr int BEHIND = INT32_MAX; /* after the last event */

/* --- the state that each class needs and produces ----------------------------------------------------------------- */

static void add_class(Lookahead *lookahead, int32_t class_id) {
    if (lookahead->numbers[class_id] >= 0) return;
    lookahead->numbers[class_id] = lookahead->class_count;
    lookahead->classes[lookahead->class_count++] = (ClassNeeds){class_id, NONE, NONE};
}

static int begin(Lookahead *lookahead, const Part *part) {
    int32_t classes = part->memo->class_count;
    lookahead->classes = PyMem_Malloc(((size_t)classes + 1) * sizeof *lookahead->classes);
    lookahead->numbers = PyMem_Malloc(((size_t)classes + 1) * sizeof *lookahead->numbers);
    lookahead->states = PyMem_Malloc((STATES + 1) * sizeof *lookahead->states);
    if (!lookahead->classes || !lookahead->numbers || !lookahead->states) {
        PyErr_NoMemory();
        return FAILED;
    }
    memset(lookahead->numbers, -1, (size_t)classes * sizeof *lookahead->numbers);
    for (int32_t i = 0; i < part->event_count; i++)
        if (part->events[i] >= 0) add_class(lookahead, part->pendings[part->events[i]].class_id);
    lookahead->states[0] = part->initial;
    lookahead->state_count = 1;
    return 0;
}

/* Record a transition of a class. Return SEVERAL if the class produces more than one state. */
static int note(Lookahead *lookahead, ClassNeeds *class, int32_t state, int32_t after) {
    class->needs = class->needs == NONE ? state : SEVERAL;
    if (after == state) return 0;
    if (class->gives != NONE && class->gives != after) return SEVERAL;
    class->gives = after;
    for (int32_t i = 0; i < lookahead->state_count; i++)
        if (lookahead->states[i] == after) return 0;
    lookahead->states[lookahead->state_count++] = after;
    return lookahead->state_count > STATES ? SEVERAL : 0;
}

/* Allocate the timelines in shared arrays. The demands of each timeline end with a BEHIND sentinel. */
static int lay_timelines(Lookahead *lookahead, const Part *part) {
    int32_t most = 0, supplies = 0, demands = 0;
    for (int32_t i = 0; i < lookahead->state_count; i++)
        if (lookahead->states[i] > most) most = lookahead->states[i];
    lookahead->timeline_count = most + 1;
    lookahead->timelines = PyMem_Calloc((size_t)most + 1, sizeof *lookahead->timelines);
    lookahead->supplies = PyMem_Malloc(((size_t)part->size + 1) * sizeof *lookahead->supplies);
    lookahead->demands = PyMem_Malloc(((size_t)part->size + (size_t)most + 1) * sizeof *lookahead->demands);
    if (!lookahead->timelines || !lookahead->supplies || !lookahead->demands) {
        PyErr_NoMemory();
        return FAILED;
    }
    for (int32_t i = 0; i < part->event_count; i++) {
        if (part->events[i] < 0) continue;
        const Pending *pending = &part->pendings[part->events[i]];
        const ClassNeeds *class = &lookahead->classes[lookahead->numbers[pending->class_id]];
        if (class->gives >= 0) lookahead->timelines[class->gives].supply_count++;
        if (class->needs >= 0 && pending->slot >= 0) lookahead->timelines[class->needs].demand_count++;
    }
    for (int32_t state = 0; state <= most; state++) {
        Timeline *timeline = &lookahead->timelines[state];
        timeline->supplies = lookahead->supplies + supplies;
        timeline->demands = lookahead->demands + demands;
        supplies += timeline->supply_count;
        demands += timeline->demand_count + 1;
        timeline->supply_count = timeline->demand_count = 0;
    }
    return 0;
}

static int build_timelines(Lookahead *lookahead, const Part *part) {
    for (int32_t i = 0; i < lookahead->class_count; i++) {
        ClassNeeds *class = &lookahead->classes[i];
        if (class->needs == SEVERAL || lookahead->state_count == 1) class->needs = NONE;
    }
    if (lay_timelines(lookahead, part) < 0) return FAILED;
    for (int32_t i = 0; i < part->event_count; i++) {
        if (part->events[i] < 0) continue;
        const Pending *pending = &part->pendings[part->events[i]];
        const ClassNeeds *class = &lookahead->classes[lookahead->numbers[pending->class_id]];
        Timeline *given = class->gives >= 0 ? &lookahead->timelines[class->gives] : nullptr;
        Timeline *needed = class->needs >= 0 && pending->slot >= 0 ? &lookahead->timelines[class->needs] : nullptr;
        if (given) given->supplies[given->supply_count++] = i;
        if (needed) needed->demands[needed->demand_count++] = (Demand){i, pending->deadline, 0};
    }
    for (int32_t state = 0; state < lookahead->timeline_count; state++) {
        Timeline *timeline = &lookahead->timelines[state];
        timeline->demands[timeline->demand_count] = (Demand){BEHIND, BEHIND, BEHIND};
        for (int32_t i = timeline->demand_count; i-- > 0;) {
            Demand *demand = &timeline->demands[i];
            demand->soonest = demand[1].soonest < demand->deadline ? demand[1].soonest : demand->deadline;
        }
    }
    return 0;
}

int lookahead_learn(Search *search) {
    Lookahead *lookahead = &search->lookahead;
    Part *part = search->moves.part;
    if (!lookahead->classes && begin(lookahead, part) < 0) return FAILED;
    for (; lookahead->learnt < lookahead->state_count; lookahead->learnt++) {
        if (search->spent >= search->allowed) return RUNNING;
        if ((int64_t)lookahead->state_count * lookahead->class_count > QUESTIONS) return GAVE_UP;
        int32_t state = lookahead->states[lookahead->learnt];
        uint64_t asked = part->memo->asked;
        for (int32_t i = 0; i < lookahead->class_count; i++) {
            int32_t after = memo_next(part->memo, state, lookahead->classes[i].class_id);
            if (after == FAILED) return FAILED;
            if (after != REFUSED && note(lookahead, &lookahead->classes[i], state, after) == SEVERAL) return GAVE_UP;
        }
        search->spent += 1 + (uint64_t)lookahead->class_count / 16 + ASKING * (part->memo->asked - asked);
    }
    lookahead->is_learnt = 1;
    return build_timelines(lookahead, part) < 0 ? FAILED : ACCEPTED;
}

void lookahead_free(Lookahead *lookahead) {
    PyMem_Free(lookahead->classes);
    PyMem_Free(lookahead->numbers);
    PyMem_Free(lookahead->states);
    PyMem_Free(lookahead->timelines);
    PyMem_Free(lookahead->supplies);
    PyMem_Free(lookahead->demands);
    PyMem_Free(lookahead->kept.bytes);
}

size_t lookahead_bytes(const Lookahead *lookahead, const Part *part, const Layout *layout) {
    if (!lookahead->classes) return 0;
    return (size_t)part->memo->class_count * (sizeof *lookahead->classes + sizeof *lookahead->numbers)
           + lookahead->kept.room * layout->bytes + STATES * sizeof *lookahead->states + (size_t)lookahead->timeline_count * sizeof *lookahead->timelines
           + (lookahead->is_learnt ? (size_t)part->size : 0) * (sizeof *lookahead->supplies + sizeof *lookahead->demands);
}

/* --- looking ahead ------------------------------------------------------------------------------------------------ */

static const ClassNeeds *needs_of(const Lookahead *lookahead, int32_t class_id) {
    return &lookahead->classes[lookahead->numbers[class_id]];
}

/* Return whether a pending operation that produces the state is not linearized yet. */
static int is_supplied(Search *search, Configuration *one, int32_t state) {
    Moves *moves = &search->moves;
    const Window *window = &moves->window;
    for (int32_t i = 0; i < window->active_count; i++)
        if (needs_of(&search->lookahead, window->active[i].class_id)->gives == state
            && !mask_has(done_of(one), window->active[i].slot))
            return 1;
    for (int32_t i = 0; i < moves->part->crashed_count; i++) {
        const CrashedClass *class = &moves->part->crashed[i];
        if (!window->called[i] || needs_of(&search->lookahead, class->class_id)->gives != state) continue;
        if (!mask_has(crashed_of(one, &moves->layout), class->shift + window->called[i] - 1)) return 1;
    }
    return 0;
}

/* Return the position of the next call of an operation that produces the state. */
static int32_t next_supply(const Timeline *timeline, int32_t position) {
    int32_t least = 0, most = timeline->supply_count;
    while (least < most) {
        int32_t middle = (least + most) / 2;
        if (timeline->supplies[middle] > position) most = middle;
        else least = middle + 1;
    }
    return least < timeline->supply_count ? timeline->supplies[least] : BEHIND;
}

/* Return the first demand that is called from this position on. */
static const Demand *next_demand(const Timeline *timeline, int32_t position) {
    int32_t least = 0, most = timeline->demand_count;
    while (least < most) {
        int32_t middle = (least + most) / 2;
        if (timeline->demands[middle].call > position) most = middle;
        else least = middle + 1;
    }
    return &timeline->demands[least];
}

/* Return whether a pending operation that is not linearized returns before `limit` and needs the state. With
 * `other`, it must need a different state. */
static int is_needed(Search *search, Configuration *one, int32_t state, int32_t limit, int other) {
    const Window *window = &search->moves.window;
    const Pending *lists[] = {window->pure, window->active};
    const int32_t counts[] = {window->pure_count, window->active_count};
    for (int list = 0; list < 2; list++)
        for (int32_t i = 0; i < counts[list]; i++) {
            const Pending *pending = &lists[list][i];
            if (pending->deadline >= limit || mask_has(done_of(one), pending->slot)) continue;
            int32_t needs = needs_of(&search->lookahead, pending->class_id)->needs;
            if (needs >= 0 && (needs == state) != other) return 1;
        }
    return 0;
}

static int is_lost(Search *search, Configuration *one, int32_t state) {
    if (is_supplied(search, one, state)) return 0;
    const Timeline *timeline = &search->lookahead.timelines[state];
    int32_t position = search->moves.window.position, again = next_supply(timeline, position);
    return next_demand(timeline, position)->soonest < again || is_needed(search, one, state, again, 0);
}

static int is_stuck(Search *search, Configuration *one) {
    if (is_supplied(search, one, one->state)) return 0;
    const Timeline *timeline = &search->lookahead.timelines[one->state];
    int32_t position = search->moves.window.position, again = next_supply(timeline, position), until = -1;
    for (const Demand *demand = next_demand(timeline, position); demand->call < again; demand++)
        if (demand->deadline < again) until = demand->call;
    return until >= 0 && is_needed(search, one, one->state, until, 1);
}

int lookahead_is_hopeless(Search *search, int32_t before, Configuration *one) {
    return one->state != before && (is_lost(search, one, before) || is_stuck(search, one));
}

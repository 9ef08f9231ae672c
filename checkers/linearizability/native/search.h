/* The compiled search: what its files share.
 *
 * It is the search of ../depth_first.py, ../expansion.py, ../window.py and ../preparation.py, name by name, over flat
 * arrays; their docstrings say why it is right. The model stays in Python, and its answers are remembered.
 *
 * Conventions: a function that can fail returns a negative number or NULL with a Python exception set. Operations are
 * numbered within their part. Nothing is released to other threads: the GIL is held throughout, and the caller gets
 * control back after every piece of work, so that signals and clocks are looked at there.
 */
#ifndef FENCEPOST_SEARCH_H
#define FENCEPOST_SEARCH_H

#include "module.h"

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define REFUSED (-1)
#define FAILED (-2)
#define NEVER INT64_MAX /* the return of a crashed operation */

typedef enum { RUNNING, ACCEPTED, REJECTED, GAVE_UP, REFUTED } Progress; /* as in ../searching.py */

/* --- masks ------------------------------------------------------------------------------------------------------ */

typedef uint64_t Word;

static inline int mask_has(const Word *mask, int bit) { return (int)(mask[bit >> 6] >> (bit & 63) & 1); }
static inline void mask_add(Word *mask, int bit) { mask[bit >> 6] |= (Word)1 << (bit & 63); }
static inline void mask_drop(Word *mask, int bit) { mask[bit >> 6] &= ~((Word)1 << (bit & 63)); }

static inline int mask_within(const Word *inner, const Word *outer, int words) {
    for (int i = 0; i < words; i++)
        if (inner[i] & ~outer[i]) return 0;
    return 1;
}

static inline int word_count(Word word) {
#if defined(__GNUC__)
    return __builtin_popcountll(word);
#else
    int count = 0;
    for (; word; word &= word - 1) count++;
    return count;
#endif
}

static inline int mask_count(const Word *mask, int words) {
    int count = 0;
    for (int i = 0; i < words; i++) count += word_count(mask[i]);
    return count;
}

static inline uint64_t mix(uint64_t key) {
    key *= UINT64_C(0x9E3779B97F4A7C15);
    return key ^ key >> 32;
}

enum { CALL, RET, F, ARGUMENT, RESULT, PROCESS, KEY, FIELDS }; /* of an Operation */

/* --- the model's answers (memo.c) ------------------------------------------------------------------------------- */

/* What an operation makes of a state, beside the number of another: as in ../models/effects.py, or to be asked. */
#define SAME (-3)
#define ASK (-4)

typedef struct {
    int32_t known, there, elsewhere; /* a state, what the operation makes of it, and of every other */
    int32_t target; /* the state a blind overwrite leaves; REFUSED for anything else */
    char pure;
    PyObject *amount; /* what it adds to a state, or NULL */
    uint64_t tried; /* the stamp of the moves among which it was tried last */
    uint64_t hash;
    PyObject *key; /* of the operation of this class seen last, and its part */
    int32_t part;
} Class;

typedef struct {
    int references;
    const ModuleState *module;
    PyObject *model, *step, *effect; /* `effect` of ../models/effects.py, NULL for other models */
    PyObject *states, *values; /* the number of each state, and the state of each number */
    PyObject *samples; /* an operation of each class */
    int32_t initial;
    Class *classes;
    int class_count, class_room;
    uint64_t *keys; /* state << 32 | class, + 1; 0 is a free place */
    int32_t *after;
    size_t places, used;
    uint64_t asked, stamp; /* how often the model was asked, and moves were looked for */
} Memo;

#define ASKING 4 /* asking the model is as much work as looking at so many configurations */

/* The number of a value among others, a new one if need be. */
int32_t number_in(PyObject *numbers, PyObject *values, PyObject *value);
Memo *memo_new(const ModuleState *module, PyObject *model, PyObject *effect);
void memo_release(Memo *memo);
/* The number of a state that the model gave, which is released; FAILED for NULL. */
int32_t memo_initial(Memo *memo, PyObject *state);
/* The number of a new class, that of this operation. */
int memo_add_class(Memo *memo, PyObject *operation, uint64_t hash);
int32_t memo_ask(Memo *memo, int32_t state, int32_t class_id);

/* The state after an operation of the class, REFUSED, or FAILED. */
static inline int32_t memo_next(Memo *memo, int32_t state, int32_t class_id) {
    const Class *class = &memo->classes[class_id];
    int32_t after = state == class->known ? class->there : class->elsewhere;
    if (after >= REFUSED) return after;
    if (after == SAME) return state;
    uint64_t key = ((uint64_t)(uint32_t)state << 32 | (uint32_t)class_id) + 1;
    for (size_t place = mix(key) & (memo->places - 1);; place = (place + 1) & (memo->places - 1)) {
        if (memo->keys[place] == key) return memo->after[place];
        if (!memo->keys[place]) return memo_ask(memo, state, class_id);
    }
}

/* --- a part of a history, prepared (prepare.c) ------------------------------------------------------------------- */

typedef struct {
    int32_t operation, deadline, class_id;
    int32_t slot; /* of a crashed operation: -1 - its crashed class */
    char blind, pure;
} Pending;

typedef struct {
    int32_t shift, first, count; /* its lowest bit, and its members in Part.crashed_members */
    int32_t class_id;
    char blind;
} CrashedClass;

typedef struct {
    PyObject_HEAD
    PyObject *key, *history; /* its name; all operations */
    Memo *memo;
    int32_t size, initial;
    int32_t *members;  /* which of the history's operations are its own; NULL for all */
    Pending *pendings; /* by operation */
    int32_t *events;   /* an operation for its call, -1 - operation for its return */
    int32_t event_count, return_count;
    CrashedClass *crashed;
    int32_t crashed_count, *crashed_members;
    int32_t width, crashed_bits;
    int most_pending; /* crashed ones included */
    int explored; /* at the probe */
} Part;

PyObject *prepare(PyObject *module, PyObject *arguments);

/* --- configurations (configurations.c) --------------------------------------------------------------------------- */

/* See ../expansion.py. Its masks lie behind it: done, crashed. */
typedef struct {
    int32_t state;
    uint32_t path;  /* a place in Paths */
    int32_t place;  /* at which return */
    /* entered the return; only its first move was tried; IDLE of ../expansion.py */
    unsigned entered : 1, rest : 1, idle : 1;
    Word masks[];
} Configuration;

typedef struct {
    int live, crashed; /* words of the masks */
    size_t bytes;
} Layout;

static inline Word *done_of(Configuration *one) { return one->masks; }
static inline Word *crashed_of(Configuration *one, const Layout *layout) { return one->masks + layout->live; }

typedef struct {
    char *bytes;
    size_t count, room;
} Pool;

static inline Configuration *pool_at(const Pool *pool, const Layout *layout, size_t place) {
    return (Configuration *)(pool->bytes + place * layout->bytes);
}
/* A copy of `one` at the end of the pool (its bytes are left open if NULL). Earlier pointers into the pool are void. */
Configuration *pool_add(Pool *pool, const Layout *layout, const Configuration *one);

/* What was tried: configurations in chains by the hash of all but the crashed operations used. */
typedef struct {
    Pool pool;
    uint32_t *next, *heads; /* by place in the pool, and by hash: the place + 1 of the next of its chain */
    size_t room, head_count;
    uint64_t compared;
} Tried;

/* 1 if added, 0 if one was tried that is alike but for crashed operations, and used no others of these. */
int tried_add(Tried *tried, const Layout *layout, const Configuration *one);
void tried_clear(Tried *tried);
void tried_free(Tried *tried);
size_t tried_bytes(const Tried *tried, const Layout *layout);

/* Orders as trees that share their beginnings: a step and the place of the one before. Place 0 is the beginning. */
typedef struct {
    int32_t step;
    uint32_t before;
} Step;

typedef struct {
    Step *steps;
    size_t count, room, kept;
} Paths;

/* The place of the new step; 0 when out of memory. */
uint32_t paths_add(Paths *paths, uint32_t before, int32_t step);
/* Whether it is worth collecting what no configuration needs any more. */
static inline int paths_are_due(const Paths *paths) { return paths->count > 2 * paths->kept + 65536; }
/* Keep only what the configurations of the pools need, and adjust them. */
int paths_collect(Paths *paths, const Layout *layout, Pool *const *pools, int pool_count);

/* --- the window and the moves (moves.c) -------------------------------------------------------------------------- */

typedef struct {
    int32_t position, place, returning; /* an operation; -1 behind the last return */
    Pending *pure, *active;
    int32_t pure_count, fresh, active_count;
    int32_t *called; /* by crashed class */
} Window;

typedef struct {
    Part *part;
    Layout layout;
    Window window;
    Paths paths;
    Pool found; /* the successors found last */
    Configuration *spare; /* a place to work in, outside all pools */
    size_t fixed_bytes;
} Moves;

int moves_begin(Moves *moves, Part *part);
void moves_free(Moves *moves);
size_t moves_bytes(const Moves *moves);
void window_advance(Moves *moves);
void window_retreat(Moves *moves, int32_t place);
/* The configuration at the start. */
Configuration *moves_first(Moves *moves, Pool *pool);
/* READ for the pure operations from number `from` on. */
int moves_enter(Moves *moves, Configuration *one, int32_t from);
/* Linearize one more operation in every way worth trying (only the first way if `first_only`); into moves->found. */
int moves_successors(Moves *moves, const Configuration *from, int first_only);

/* --- the searches (depth_first.c, possible_states.c) ----------------------------------------------------------- */

typedef struct {
    int32_t state;
    char is_changed;
} PossibleState;

typedef struct {
    PossibleState *states;
    Word *masks; /* by place among the states: which operations may be done there, and which open */
    int32_t *places, place_room; /* by state, its place; -1 for none */
    int32_t count, room, position;
} Possible;

/* --- lookahead (lookahead.c) -------------------------------------------------------------------------------------- */

/* See ../lookahead.py: which state a class needs and which it gives; negative for none or several. */
typedef struct {
    int32_t class_id, needs, gives;
} ClassNeeds;

/* An operation that needs a state, and the earliest deadline from here on. */
typedef struct {
    int32_t call, deadline, soonest;
} Demand;

typedef struct {
    int32_t *supplies, supply_count, demand_count;
    Demand *demands; /* with one behind the last */
} Timeline;

typedef struct {
    ClassNeeds *classes;
    int32_t *numbers; /* by class, its place among `classes`; -1 for none */
    int32_t *states, class_count, state_count, learnt, timeline_count;
    int is_learnt;
    Timeline *timelines; /* by state */
    int32_t *supplies;
    Demand *demands;
    /* ../lookahead_search.py */
    Pool kept; /* by block of returns; at place -1 where none is kept yet */
    int has_left;
    int32_t reached, tries;
    uint64_t limit, drawn;
} Lookahead;

typedef enum { DEPTH_FIRST, POSSIBLE_STATES, LOOKAHEAD_SEARCH } Kind;

typedef struct {
    PyObject_HEAD
    Moves moves;
    Kind kind;
    int busy, begun;
    uint64_t explored, spent, allowed;
    int32_t placed;
    /* depth first */
    Pool stack, furthest;
    Tried tried;
    Lookahead lookahead;
    /* possible states */
    Possible possible;
} Search;

int depth_first_advance(Search *search);
int possible_states_advance(Search *search);
/* ACCEPTED once everything is learnt, GAVE_UP where it does not apply, RUNNING when the allowance is spent. */
int lookahead_learn(Search *search);
/* Whether the move from a configuration in this state was a mistake. */
int lookahead_is_hopeless(Search *search, int32_t before, Configuration *one);
size_t lookahead_bytes(const Lookahead *lookahead, const Part *part, const Layout *layout);
void lookahead_free(Lookahead *lookahead);
size_t possible_bytes(const Possible *possible, const Layout *layout);
void possible_free(Possible *possible);
/* A FailurePoint of ../searching.py. */
PyObject *search_failure_point(Search *search, const ModuleState *module);

#endif

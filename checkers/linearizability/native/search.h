/* Declarations that the files of the compiled search share.
 *
 * This is the search of ../pure/ on flat arrays, with the same names. The docstrings there explain why it is
 * correct. The model stays in Python, and its transitions are cached.
 *
 * Conventions: a function that fails returns a negative number or nullptr, and sets a Python exception. Operations are
 * numbered within their part. The GIL is never released. The caller gets control back after each slice of work, and
 * checks signals and clocks then. */
#ifndef FENCEPOST_SEARCH_H
#define FENCEPOST_SEARCH_H

#include "module.h"

#include <stddef.h>
#include <stdint.h>
#include <string.h>

constexpr int REFUSED = -1;
constexpr int FAILED = -2;
constexpr int64_t NEVER = INT64_MAX; /* the return time of a crashed operation */

typedef enum { RUNNING, ACCEPTED, REJECTED, GAVE_UP, REFUTED } Progress; /* as in ../search/interface.py */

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

enum { CALL, RET, F, ARGUMENT, RESULT, PROCESS, KEY, FIELDS }; /* the fields of an Operation */

/* --- the model's transitions (memo.c) ----------------------------------------------------------------------------- */

/* Outcomes of an operation other than a state number: SAME as in ../models/effects.py, or ASK the model. */
constexpr int SAME = -3;
constexpr int ASK = -4;

typedef struct {
    int32_t known, there, elsewhere; /* one state, the outcome in that state, and the outcome in all others */
    int32_t target; /* the state after a blind overwrite; REFUSED for other classes */
    char pure;
    PyObject *amount; /* the amount that the class adds to a state, or nullptr */
    uint64_t tried; /* the stamp of the last expansion that tried this class */
    uint64_t hash;
    PyObject *key; /* the key of the last operation seen in this class, and the part of that key */
    int32_t part;
} Class;

typedef struct {
    int references;
    const ModuleState *module;
    PyObject *model, *step, *effect; /* `effect` of ../models/effects.py, nullptr for other models */
    PyObject *states, *values; /* the number of each state, and the state of each number */
    PyObject *readonly, *overwrites; /* the model's hints, or nullptr */
    PyObject *samples; /* one operation of each class */
    int32_t initial;
    Class *classes;
    int class_count, class_room;
    uint64_t *keys; /* (state << 32 | class) + 1; 0 marks a free slot */
    int32_t *after;
    size_t places, used;
    uint64_t asked, stamp; /* counts of model calls, with one for each state of a set, and of expansions */
    int has_state_sets; /* see ../operation.py */
    /* For a user's model, its Contract (../contract.py) and two attributes of it. Otherwise nullptr. */
    PyObject *contract, *checked_step, *immutable_types, *refused_values;
} Memo;

constexpr int ASKING = 4; /* one model call costs as much work as this many configurations */

/* Return the number of a value. A new value gets the next number. */
int32_t number_in(PyObject *numbers, PyObject *values, PyObject *value);
Memo *memo_new(const ModuleState *module, PyObject *model, PyObject *effect, PyObject *contract);
void memo_release(Memo *memo);
/* Return the number of a state, and release the reference to it. Return FAILED for nullptr. */
int32_t memo_initial(Memo *memo, PyObject *state);
/* Add the class of this operation, and return its number. */
int memo_add_class(Memo *memo, PyObject *operation, uint64_t hash);
int32_t memo_ask(Memo *memo, int32_t state, int32_t class_id);

/* Return the state after an operation of the class, or REFUSED, or FAILED. */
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
    int32_t operation, deadline, class_id; /* for a crashed operation, `deadline` is the position of its call */
    int32_t slot; /* for a crashed operation: -1 - the number of its crashed class */
    char blind, pure;
} Pending;

typedef struct {
    int32_t shift, first, count; /* its lowest bit, and its members in Part.crashed_members */
    int32_t class_id;
    char blind;
} CrashedClass;

typedef struct {
    PyObject_HEAD
    PyObject *key, *history; /* the part's name; all operations of the history */
    Memo *memo;
    int32_t size, initial;
    int32_t *members;  /* indexes of the part's operations in the history; nullptr for all */
    Pending *pendings; /* by operation */
    int32_t *events;   /* an operation for its call, -1 - operation for its return */
    int32_t event_count, return_count, last_call; /* last_call: its position among the events */
    CrashedClass *crashed;
    int32_t crashed_count, *crashed_members;
    int32_t width, crashed_bits;
    int most_pending; /* crashed ones included */
    int explored; /* configurations that the probe explored */
    PyObject *order; /* for a user's model: the linearization that a search has found, as a list of operations */
} Part;

PyObject *prepare(PyObject *module, PyObject *arguments);

/* --- configurations (configurations.c) --------------------------------------------------------------------------- */

/* See ../pure/expansion.py. Two masks follow the struct: done and crashed. */
typedef struct {
    int32_t state;
    uint32_t path;  /* an index into Paths */
    int32_t place;  /* the number of the current return */
    /* entered: it just reached this return; rest: only its first move was tried; idle: IDLE of ../pure/expansion.py */
    unsigned entered : 1, rest : 1, idle : 1;
    unsigned crashed_here : 2; /* how many crashed operations it has used at this return, up to 3 */
    Word masks[];
} Configuration;

typedef struct {
    int live, crashed; /* the sizes of the masks, in words */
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
/* Append a copy of `one` to the pool, or uninitialized bytes for nullptr. This invalidates pointers into the pool. */
Configuration *pool_add(Pool *pool, const Layout *layout, const Configuration *one);

/* The visited configurations: a chained hash table. The hash ignores which crashed operations are used. */
typedef struct {
    Pool pool;
    uint32_t *next, *heads; /* by pool index and by hash: the index + 1 of the next entry of the chain */
    size_t room, head_count;
    uint64_t compared;
} Tried;

/* Return 1 if the configuration was added. Return 0 if a visited one dominates it: that one is equal, except that it
 * used a subset of the crashed operations. */
int tried_add(Tried *tried, const Layout *layout, const Configuration *one);
void tried_clear(Tried *tried);
void tried_free(Tried *tried);
size_t tried_bytes(const Tried *tried, const Layout *layout);

/* Linearizations are stored as a tree of shared prefixes. A step points to its predecessor; index 0 is the root. */
typedef struct {
    int32_t step;
    uint32_t before;
} Step;

typedef struct {
    Step *steps;
    size_t count, room, kept;
} Paths;

/* Return the index of the new step, or 0 if out of memory. */
uint32_t paths_add(Paths *paths, uint32_t before, int32_t step);
/* Return whether enough steps were added to make a garbage collection worthwhile. */
static inline int paths_are_due(const Paths *paths) { return paths->count > 2 * paths->kept + 65536; }
/* Free the steps that no configuration in the pools needs, and update the configurations. */
int paths_collect(Paths *paths, const Layout *layout, Pool *const *pools, int pool_count);

/* --- the window and the moves (moves.c) -------------------------------------------------------------------------- */

typedef struct {
    int32_t position, place, returning; /* returning: an operation, or -1 after the last return */
    Pending *pure, *active;
    int32_t pure_count, fresh, active_count;
    int32_t *called; /* by crashed class */
} Window;

typedef struct {
    Part *part;
    Layout layout;
    Window window;
    Paths paths;
    Pool found; /* the successors from the last expansion */
    Configuration *spare; /* scratch space outside all pools */
    size_t fixed_bytes;
    int late_limit; /* see ../pure/timely_search.py; INT_MAX for the other searches */
} Moves;

int moves_begin(Moves *moves, Part *part);
void moves_free(Moves *moves);
size_t moves_bytes(const Moves *moves);
void window_advance(Moves *moves);
void window_retreat(Moves *moves, int32_t place);
/* Return the initial configuration. */
Configuration *moves_first(Moves *moves, Pool *pool);
/* Apply the READ rule to the pure operations from index `from` on. */
int moves_enter(Moves *moves, Configuration *one, int32_t from);
/* Put the successors that are worth trying into moves->found; with `first_only`, only the first. */
int moves_successors(Moves *moves, const Configuration *from, int first_only);

/* --- the searches (depth_first.c, possible_states.c) ----------------------------------------------------------- */

typedef struct {
    int32_t state;
    char is_changed;
} PossibleState;

typedef struct {
    PossibleState *states;
    Word *masks; /* for each state: the operations that may be linearized there, and those that may be open */
    int32_t *places, place_room; /* the index of each state; -1 for none */
    int32_t count, room, position;
    int is_closing; /* a slice ended before the fixed point at this return was reached */
} Possible;

/* --- lookahead (lookahead.c) -------------------------------------------------------------------------------------- */

/* The state that a class needs and the state that it produces; negative for none or several. See
 * ../pure/lookahead.py. */
typedef struct {
    int32_t class_id, needs, gives;
} ClassNeeds;

/* An operation that needs a state, and the earliest deadline from here on. */
typedef struct {
    int32_t call, deadline, soonest;
} Demand;

typedef struct {
    int32_t *supplies, supply_count, demand_count;
    Demand *demands; /* ends with a sentinel */
} Timeline;

typedef struct {
    ClassNeeds *classes;
    int32_t *numbers; /* the index of each class in `classes`; -1 for none */
    int32_t *states, class_count, state_count, learnt, timeline_count;
    int is_learnt;
    Timeline *timelines; /* by state */
    int32_t *supplies;
    Demand *demands;
    /* ../pure/lookahead_search.py */
    Pool kept; /* a checkpoint for each block of returns; its place is -1 if there is none yet */
    int has_left;
    int32_t reached, tries;
    uint64_t limit, random_state;
} Lookahead;

typedef enum { DEPTH_FIRST, POSSIBLE_STATES, LOOKAHEAD_SEARCH, TIMELY_SEARCH } Kind;

typedef struct {
    PyObject_HEAD
    Moves moves;
    Kind kind;
    int busy, begun;
    uint64_t explored, spent, allowed;
    int32_t placed;
    /* depth first */
    Pool stack, furthest;
    int is_furthest_stale; /* `furthest` is from before a restart */
    Tried tried;
    Lookahead lookahead;
    /* possible states */
    Possible possible;
} Search;

int depth_first_advance(Search *search);
int possible_states_advance(Search *search);
/* Return ACCEPTED when all transitions are known, GAVE_UP if lookahead does not apply, RUNNING at the end of a
 * slice. */
int lookahead_learn(Search *search);
/* Return whether the move from state `before` to this configuration must fail later. */
int lookahead_is_hopeless(Search *search, int32_t before, Configuration *one);
size_t lookahead_bytes(const Lookahead *lookahead, const Part *part, const Layout *layout);
void lookahead_free(Lookahead *lookahead);
size_t possible_bytes(const Possible *possible, const Layout *layout);
void possible_free(Possible *possible);
/* Return a FailurePoint (../search/interface.py). */
PyObject *search_failure_point(Search *search, const ModuleState *module);

#endif

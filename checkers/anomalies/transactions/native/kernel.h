/* Register transactions in columns, and the kernel that decides the weak isolation levels on them.
 *
 * A *step* is one read or write. Transactions, steps, keys and sessions are numbered from 0. Python gives keys, values
 * and sessions as *codes*: numbers that are equal exactly if the objects are. The kernel explains nothing. It marks the
 * *suspects*: transactions that have the anomaly among themselves too.
 *
 * A `History` owns all memory. So an error, such as Ctrl-C, leaves through `longjmp` with a Python exception set. */

#include <Python.h>
#include <setjmp.h>
#include <stdint.h>

#include "../../../../histories/native/tokens.h"

typedef int32_t Id;
typedef int64_t Code;

/* INITIAL is the source of a read of the initial state. */
enum { NONE = -1, INITIAL = -2 };
/* This and the outcomes of tokens.h are numbered as in columns.py. */
typedef enum { NOTHING, EARLIER_READS, ALL_READS, CAUSAL_PAST } Visibility;
/* In place of the reader of an edge that no visibility has caused. */
enum { READS_FROM = -1, SESSION = -2 };
enum { MOST_ROWS = 1 << 30, MOST_CASES = 10, WORK_PER_POLL = 1 << 17, BLOCK_WORDS = 8, BLOCK = 64 * BLOCK_WORDS };
constexpr int64_t NIL = INT64_MIN;
/* A smaller whole number is its own code. */
constexpr Code FIRST_ASSIGNED_CODE = (Code)1 << 62;

/* A hash table from (group, code) to a number. */
typedef struct {
    Code code;
    Id group, number;
} Slot;
typedef struct {
    Slot *slots;
    size_t size, used;
} Table;

/* `before` must commit before the transaction in whose list the edge is, because of a read of `reader`. */
typedef struct {
    Id before, reader, next;
} Edge;

/* Whether a read has a causal ancestor among the writers of its key, from the index `writer` of `writers` on.
 * horizon: the last place that an ancestor can have.
 * cleared: the writers that were after this place in the last round are known to be no ancestors. */
typedef struct {
    Id step, writer, horizon, cleared, next;
} Query;

/* One bit for each transaction of a block of the order. */
typedef struct {
    uint64_t words[BLOCK_WORDS];
} Bits;

typedef struct {
    Code key, value;
    bool is_write;
} Step;

/* The events of a file so far. has_ties: an invocation has the time of the completion before it. */
typedef struct {
    Code count, of_nemesis, next_index, first_time, last_time;
    bool has_just_completed, has_ties;
} Events;

typedef struct {
    jmp_buf escape;
    PyObject *spend;
    size_t work;
    /* Maps each object that is not its own code to one. Its method `of` does so for lists too. */
    PyObject *codes;
    Events events;
    /* The open invocation of each process, and the object of `hold`. */
    PyObject *open, *held;
    /* The tokens and the steps of the event that is being read. */
    Line line;
    Step *event_steps;
    Id event_step_room;
    /* The address of each pointer that has memory. */
    void *owned[49];
    int owned_count;

    /* By step. `source` is the other transaction whose write a read has returned, INITIAL, or NONE. */
    Id steps, step_room;
    Id *key, *owner, *source;
    Code *value;
    bool *is_write, *is_overwritten;

    /* By transaction. Its steps are from `first[t]` to before `first[t + 1]`. `previous` is the last one of its session
     * that was ok. */
    Id transactions, transaction_room;
    Id *first, *session, *previous;
    Code *number;
    uint8_t *outcome;
    bool *is_suspect;

    /* The numbers of keys and sessions, and their codes by number. `lookup` serves one phase at a time. */
    Table keys, sessions, lookup;
    Code *key_code, *session_code;
    /* In Plume's format, the lines of transactions may be mixed. */
    bool is_mixed;
    Code largest_number;

    /* The graph of commits. `edges_of[t]` begins the list of the edges to t, and `parents_of[t]` the part of that list
     * with reads-from and session edges. `order` has each transaction after these, and `place` is its inverse. */
    Edge *edges;
    Id edge_count, edge_room, cases;
    Id *edges_of, *parents_of, *order, *place;
    /* An edge that leads backward has been added since. */
    bool is_order_broken;

    /* The places of the writers of key k are in `writers`, sorted, from `writers_of[k]` to before `writers_end[k]`. */
    Id *writers, *writers_of, *writers_end;

    /* Working memory, which the functions that use it describe. */
    Id *by_key, *other_by_key, *by_transaction, *by_step, *roots, *stack, *cursor, *waiting;
    Id *queue, *reached_by, *following, *cycle;
    Id *earlier_place, *earliest;
    bool *is_cleared;
    Query *queries;
    Bits *past;
    char *spare;
} History;

/* What `find_sources` has counted. */
typedef struct {
    Id reads, observing, empty, failed;
    /* A value is written twice, or is read and never written. Python words that. */
    bool is_irregular;
} Counts;

#ifdef __GNUC__
#pragma GCC visibility push(hidden)
#endif

/* memory.c */
void resize(History *h, void *pointer, size_t count, size_t size);
#define RESIZE(h, column, count) resize(h, &(column), (size_t)(count), sizeof *(column))
/* Every byte becomes `byte`, so -1 gives NONE. */
#define FILL(h, column, count, byte) \
    (RESIZE(h, column, count), memset(column, byte, (size_t)(count) * sizeof *(column)))
Id more_room(History *h, Id room);
void release(History *h);
void poll_limits(History *h);
void clear_table(History *h, Table *table, size_t entries);
void insert(History *h, Table *table, Slot *slot, Slot entry);

/* columns.c */
Id add_transaction(History *h, Id session, Code number, uint8_t outcome);
Id session_of(History *h, Code code);
void add_step(History *h, Id transaction, bool is_write, Code key, Code value);
void add_steps(History *h, Code process, Code number, uint8_t outcome, const Step *steps, Id count);
void finish_columns(History *h);

/* objects.c */
Code code_of(History *h, PyObject *value);
PyObject *hold(History *h, PyObject *object);
Step *room_for_steps(History *h, Id count);
Id read_steps(History *h, PyObject *given);

/* events.c */
bool add_event(History *h, PyObject *map);
const char *add_lines(History *h, const char *text, const char *end);
void end_events(History *h);

/* plume.c */
bool read_plume(History *h, const char *text, const char *end);
bool keep_plume_numbers(History *h);
bool resolve_zeros(History *h);

/* sources.c */
Counts find_sources(History *h, Code initial, bool are_reads_repeatable);

/* graph.c */
void link_parents(History *h, bool has_sessions);
void require_before(History *h, Id writer, Id read, Visibility visibility);
bool sort_commits(History *h, Visibility visibility, bool marks_cycles);
void list_writers(History *h);
Id first_writer_after(const History *h, Id key, Id place);

/* visibility.c, causal.c */
void check_level(History *h, Visibility visibility, bool has_sessions);
void require_causal_past(History *h, bool is_first_round);

#ifdef __GNUC__
#pragma GCC visibility pop
#define PREFETCH(address) __builtin_prefetch(address)
#else
#define PREFETCH(address) ((void)0)
#endif

/* Counts a unit of work, and now and then checks the limits and the signals. */
static inline void tick(History *h) {
    if (++h->work >= WORK_PER_POLL) poll_limits(h);
}

/* Returns where the search for an entry begins. The hash is that of SplitMix64. */
static inline Slot *home(const Table *table, Id group, Code code) {
    uint64_t hash = (uint64_t)code + (uint64_t)group * 0x9e3779b97f4a7c15u;
    hash = (hash ^ hash >> 30) * 0xbf58476d1ce4e5b9u;
    hash = (hash ^ hash >> 27) * 0x94d049bb133111ebu;
    return table->slots + ((hash >> 32) * table->size >> 32);
}

/* Returns the slot of this entry, or the free one for it, whose number is NONE. */
static inline Slot *find(const Table *table, Id group, Code code) {
    Slot *slot = home(table, group, code);
    while (slot->number != NONE && (slot->code != code || slot->group != group))
        if (++slot == table->slots + table->size) slot = table->slots;
    return slot;
}

#define EACH_TRANSACTION(h, t) for (Id t = 0; t < (h)->transactions; t++, tick(h))
#define EACH_STEP(h, s, t) for (Id s = (h)->first[t], end_##s = (h)->first[(t) + 1]; s < end_##s; s++, tick(h))
#define EACH_EDGE(h, e, start) for (Id e = (start); e != NONE; e = (h)->edges[e].next, tick(h))

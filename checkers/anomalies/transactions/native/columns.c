/* Fills the columns. */

#include "kernel.h"

/* Returns the number of a key or a session. `codes` has room for as many as the table. */
static inline Id number_of(History *h, Table *table, Code **codes, Code code) {
    Slot *slot = find(table, 0, code);
    if (slot->number != NONE) return slot->number;
    Id number = (Id)table->used;
    size_t size = table->size;
    insert(h, table, slot, (Slot){code, 0, number});
    if (!*codes || table->size != size) RESIZE(h, *codes, table->size);
    (*codes)[number] = code;
    return number;
}

Id session_of(History *h, Code code) { return number_of(h, &h->sessions, &h->session_code, code); }

/* The transactions of one session must be added in their order. */
Id add_transaction(History *h, Id session, Code number, uint8_t outcome) {
    if (h->transactions == h->transaction_room) {
        h->transaction_room = more_room(h, h->transaction_room);
        RESIZE(h, h->session, h->transaction_room);
        RESIZE(h, h->number, h->transaction_room);
        RESIZE(h, h->outcome, h->transaction_room);
    }
    Id t = h->transactions++;
    h->session[t] = session;
    h->number[t] = number;
    h->outcome[t] = outcome;
    return t;
}

void add_step(History *h, Id transaction, bool is_write, Code key, Code value) {
    if (h->steps == h->step_room) {
        h->step_room = more_room(h, h->step_room);
        RESIZE(h, h->key, h->step_room);
        RESIZE(h, h->owner, h->step_room);
        RESIZE(h, h->value, h->step_room);
        RESIZE(h, h->is_write, h->step_room);
    }
    Id s = h->steps++;
    h->key[s] = number_of(h, &h->keys, &h->key_code, key);
    h->owner[s] = transaction;
    h->value[s] = value;
    h->is_write[s] = is_write;
    h->is_mixed |= transaction != h->transactions - 1;
}

/* Adds a whole transaction. */
void add_steps(History *h, Code process, Code number, uint8_t outcome, const Step *steps, Id count) {
    Id transaction = add_transaction(h, session_of(h, process), number, outcome);
    for (Id at = 0; at < count; at++) add_step(h, transaction, steps[at].is_write, steps[at].key, steps[at].value);
}

/* Moves each item of a column to the index that `by_step` has for it. */
static void rearrange(History *h, void *column, size_t size) {
    resize(h, &h->spare, (size_t)h->steps, size);
    for (Id s = 0; s < h->steps; s++, tick(h)) memcpy(h->spare + h->by_step[s] * size, (char *)column + s * size, size);
    memcpy(column, h->spare, h->steps * size);
}

static void group_steps(History *h) {
    FILL(h, h->cursor, h->transactions, 0);
    RESIZE(h, h->by_step, h->steps);
    for (Id s = 0; s < h->steps; s++) h->by_step[s] = h->first[h->owner[s]] + h->cursor[h->owner[s]]++;
    rearrange(h, h->key, sizeof *h->key);
    rearrange(h, h->owner, sizeof *h->owner);
    rearrange(h, h->value, sizeof *h->value);
    rearrange(h, h->is_write, sizeof *h->is_write);
    RESIZE(h, h->spare, 0);
    RESIZE(h, h->by_step, 0);
}

/* Computes `first` and `previous`, after the last step. */
void finish_columns(History *h) {
    FILL(h, h->first, h->transactions + 1, 0);
    for (Id s = 0; s < h->steps; s++) h->first[h->owner[s] + 1]++;
    EACH_TRANSACTION(h, t) h->first[t + 1] += h->first[t];
    if (h->is_mixed) group_steps(h);
    RESIZE(h, h->previous, h->transactions);
    Id *last_of_session = FILL(h, h->cursor, h->sessions.used, NONE);
    EACH_TRANSACTION(h, t) {
        h->previous[t] = last_of_session[h->session[t]];
        if (h->outcome[t] == OK) last_of_session[h->session[t]] = t;
    }
}

/* Reads Plume's format as the tools write it. histories/formats/transactions/plume.py defines the format, and reads or
 * refuses any other text. */

#include "kernel.h"

enum { ABORTED = -1, MOST_DIGITS = 18 };

/* Reads a number and the sign after it. Returns the position after that, or nullptr. */
static inline const char *read_number(const char *text, char sign, Code *number) {
    bool is_negative = *text == '-';
    const char *start = text += is_negative;
    uint64_t amount = 0;
    while (*text >= '0' && *text <= '9') amount = 10 * amount + (uint64_t)(*text++ - '0');
    if (text == start || text - start > MOST_DIGITS || *text != sign) return nullptr;
    *number = is_negative ? -(Code)amount : (Code)amount;
    return text + 1;
}

/* Neighbouring aborted lines of one session are one transaction. */
static Id transaction_of(History *h, Code session_code, Code number) {
    Id last = h->steps ? h->owner[h->steps - 1] : NONE;
    if (last != NONE && h->number[last] == number && h->session_code[h->session[last]] == session_code) return last;
    Id session = session_of(h, session_code);
    if (number == ABORTED) return add_transaction(h, session, number, FAIL);
    /* As long as the numbers grow, each is new, and no table is needed. */
    if (!h->lookup.used && number > h->largest_number) {
        h->largest_number = number;
        return add_transaction(h, session, number, OK);
    }
    if (!h->lookup.used) EACH_TRANSACTION(h, t) {
        Slot entry = {h->number[t], h->session[t], t};
        if (h->outcome[t] == OK) insert(h, &h->lookup, find(&h->lookup, entry.group, entry.code), entry);
    }
    Slot *slot = find(&h->lookup, session, number);
    if (slot->number != NONE) return slot->number;
    insert(h, &h->lookup, slot, (Slot){number, session, h->transactions});
    return add_transaction(h, session, number, OK);
}

/* Adds whole lines, and returns whether all were regular. A null character must follow them. */
bool read_plume(History *h, const char *text, const char *end) {
    while (text < end) {
        if ((*text == 'r' || *text == 'w') && text[1] == '(') {
            bool is_write = *text == 'w';
            Code key, value, session, number;
            if (!(text = read_number(text + 2, ',', &key)) || !(text = read_number(text, ',', &value)) ||
                !(text = read_number(text, ',', &session)) || !(text = read_number(text, ')', &number)))
                return false;
            add_step(h, transaction_of(h, session, number), is_write, key, value);
        }
        if (*text == '\r') text++;
        if (text < end && *text++ != '\n') return false;
    }
    return true;
}

/* Returns whether the file's numbers are distinct, and grow in each session. Aborted transactions then get the next
 * ones. Otherwise all are numbered by their position. */
bool keep_plume_numbers(History *h) {
    Id *last_of_session = FILL(h, h->cursor, h->sessions.used, NONE);
    Code largest = ABORTED;
    bool is_kept = true, is_sorted = true;
    EACH_TRANSACTION(h, t) {
        if (h->outcome[t] != OK) continue;
        Id last = last_of_session[h->session[t]];
        is_kept &= h->number[t] > (last == NONE ? ABORTED : h->number[last]);
        is_sorted &= h->number[t] > largest;
        last_of_session[h->session[t]] = t;
        largest = Py_MAX(largest, h->number[t]);
    }
    clear_table(h, &h->lookup, is_sorted ? 0 : (size_t)h->transactions);
    for (Id t = 0; is_kept && !is_sorted && t < h->transactions; t++, tick(h)) {
        Slot *slot = find(&h->lookup, 0, h->number[t]);
        if (slot->number == NONE) insert(h, &h->lookup, slot, (Slot){h->number[t], 0, t});
        else is_kept = h->outcome[t] != OK;
    }
    EACH_TRANSACTION(h, t) {
        if (!is_kept) h->number[t] = t;
        else if (h->outcome[t] != OK) h->number[t] = ++largest;
    }
    return is_kept;
}

/* Makes each read of 0 a read of nil, unless 0 is written to its key. Returns whether there was one. */
bool resolve_zeros(History *h) {
    Id *is_written = FILL(h, h->by_key, h->keys.used, 0);
    bool has_one = false;
    for (Id s = 0; s < h->steps; s++)
        if (h->value[s] == 0 && h->is_write[s]) is_written[h->key[s]] = true;
    for (Id s = 0; s < h->steps; s++)
        if (h->value[s] == 0 && !is_written[h->key[s]]) {
            h->value[s] = NIL;
            has_one = true;
        }
    return has_one;
}

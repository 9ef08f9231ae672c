/* The memory of a history, its hash tables, and the limits. */

#include "kernel.h"

static void out_of_memory(History *h) {
    PyErr_NoMemory();
    longjmp(h->escape, 1);
}

/* `pointer` is the address of a member of `h`. */
void resize(History *h, void *pointer, size_t count, size_t size) {
    void *old;
    memcpy(&old, pointer, sizeof old);
    bool fits = count < SIZE_MAX / size && h->owned_count < (int)Py_ARRAY_LENGTH(h->owned);
    void *resized = fits ? realloc(old, count ? count * size : 1) : nullptr;
    if (!resized) out_of_memory(h);
    if (!old) h->owned[h->owned_count++] = pointer;
    memcpy(pointer, &resized, sizeof resized);
}

Id more_room(History *h, Id room) {
    if (room >= MOST_ROWS) out_of_memory(h);
    return room ? 2 * room : 4;
}

void release(History *h) {
    while (h->owned_count) {
        void *memory;
        memcpy(&memory, h->owned[--h->owned_count], sizeof memory);
        free(memory);
    }
}

void poll_limits(History *h) {
    PyObject *result = PyErr_CheckSignals() ? nullptr : PyObject_CallFunction(h->spend, "n", (Py_ssize_t)h->work);
    if (!result) longjmp(h->escape, 1);
    Py_DECREF(result);
    h->work = 0;
}

/* Empties a table, and gives it room for so many entries. */
void clear_table(History *h, Table *table, size_t entries) {
    table->size = entries + entries / 2 + 4;
    table->used = 0;
    FILL(h, table->slots, table->size, NONE);
}

/* `slot` is the free one that `find` has returned. */
void insert(History *h, Table *table, Slot *slot, Slot entry) {
    *slot = entry;
    if (++table->used < table->size - table->size / 4) return;
    size_t size = table->size, used = table->used;
    RESIZE(h, h->spare, size * sizeof(Slot));
    const Slot *old = memcpy(h->spare, table->slots, size * sizeof(Slot));
    clear_table(h, table, 2 * used);
    table->used = used;
    for (size_t at = 0; at < size; at++)
        if (old[at].number != NONE) *find(table, old[at].group, old[at].code) = old[at];
    RESIZE(h, h->spare, 0);
}

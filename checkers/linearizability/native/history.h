/* A history during preparation: its operations with their times, classes and parts (history.c). */
#ifndef FENCEPOST_HISTORY_H
#define FENCEPOST_HISTORY_H

#include "search.h"

typedef struct {
    ModuleState *state;
    PyObject *operations; /* a tuple of Operations, or Columns */
    PyObject *columns[FIELDS]; /* for Columns: fast sequences; nullptr if the column is absent or is a buffer */
    Py_buffer times[2];
    int has_columns, has_times[2];
    PyObject *model, *effect, *init_part, *spend, *partition;
    PyObject *contract, *view_types; /* for a user's model, its Contract and its views' classes; otherwise nullptr */
    int per_key, by_key;
    long joined; /* one bit for each further field in which the operations of a class are equal */
    Py_ssize_t count;
    Memo *memo;
    int64_t *call, *ret;
    int32_t *class_of, *part_of;
    int32_t *classes; /* hash table of class + 1; 0 marks a free slot */
    size_t class_places;
    PyObject *part_numbers, *parts; /* a dict from part name to number, and the list of part names */
} History;

/* Open a history of operations or columns. Always call close_history afterwards, also after a failure. */
int open_history(History *history, PyObject *operations);
void close_history(History *history);
/* Find the times, the class and the part of every operation. */
int classify(History *history);
/* Return a new reference to the operation. */
PyObject *operation_at(History *history, Py_ssize_t place);

#endif

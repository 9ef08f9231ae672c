/* The scheduler's entries and their heap. It is the list that `heapq` works on, so C and Python can take turns. */
#ifndef FENCEPOST_KERNEL_HEAP_H
#define FENCEPOST_KERNEL_HEAP_H

#include "objects.h"

/* Return whether one entry is due before the other, or -1 with an exception. */
static inline int is_before(PyObject *one, PyObject *other) {
    long long first, second;
    if (is_list(one, ENTRY_SIZE) && is_list(other, ENTRY_SIZE)) {
        for (int place = TIME_US; place <= SEQUENCE; place++) {
            if (!as_number(PyList_GET_ITEM(one, place), &first) || !as_number(PyList_GET_ITEM(other, place), &second))
                break;
            if (first != second) return first < second;
        }
    }
    return PyObject_RichCompareBool(one, other, Py_LT);
}

/* Move the entry at `place` towards the root. */
static inline int raise_entry(PyObject *heap, Py_ssize_t place) {
    while (place > 0 && place < PyList_GET_SIZE(heap)) {
        Py_ssize_t parent = (place - 1) / 2;
        PyObject *entry = PyList_GET_ITEM(heap, place), *above = PyList_GET_ITEM(heap, parent);
        int before = is_before(entry, above);
        if (before <= 0) return before;
        PyList_SET_ITEM(heap, parent, entry);
        PyList_SET_ITEM(heap, place, above);
        place = parent;
    }
    return 0;
}

static inline int push_entry(PyObject *heap, PyObject *entry) {
    return PyList_Append(heap, entry) < 0 ? -1 : raise_entry(heap, PyList_GET_SIZE(heap) - 1);
}

/* Remove the first entry of a heap that is not empty, and return it. */
static inline PyObject *pop_entry(PyObject *heap) {
    Py_ssize_t size = PyList_GET_SIZE(heap) - 1, place = 0;
    PyObject *first = PyList_GET_ITEM(heap, 0), *last = PyList_GET_ITEM(heap, size);
    Py_SET_SIZE(heap, size);
    if (size == 0) return first;
    PyList_SET_ITEM(heap, 0, last);
    for (Py_ssize_t child = 1; child < PyList_GET_SIZE(heap); place = child, child = 2 * place + 1) {
        if (child + 1 < PyList_GET_SIZE(heap)) {
            int before = is_before(PyList_GET_ITEM(heap, child + 1), PyList_GET_ITEM(heap, child));
            if (before < 0) goto failed;
            child += before;
        }
        PyList_SET_ITEM(heap, place, PyList_GET_ITEM(heap, child));
        PyList_SET_ITEM(heap, child, last);
    }
    if (raise_entry(heap, place) == 0) return first;
failed:
    Py_DECREF(first);
    return NULL;
}

/* Return whether entries can be added to this scheduler, and its time. */
static inline int as_scheduler(PyObject *scheduler, long long *now_us) {
    long long sequence;
    return IS(scheduler, Scheduler) && is_list(FIELD(scheduler, Scheduler, heap), 0)
        && as_number(FIELD(scheduler, Scheduler, sequence), &sequence)
        && as_number(FIELD(scheduler, Scheduler, now_us), now_us);
}

/* Return an entry with the scheduler's next sequence number. It takes over `callback` and `args`, which may be NULL. */
static inline PyObject *new_entry(
    PyObject *scheduler, long long time_us, PyObject *callback, PyObject *args, PyObject *node
) {
    PyObject **sequence = &FIELD(scheduler, Scheduler, sequence);
    PyObject *entry = callback && args ? PyList_New(ENTRY_SIZE) : NULL;
    if (!entry) {
        Py_XDECREF(callback);
        Py_XDECREF(args);
        return NULL;
    }
    PyList_SET_ITEM(entry, CALLBACK, callback);
    PyList_SET_ITEM(entry, ARGS, args);
    PyList_SET_ITEM(entry, NODE, Py_NewRef(node));
    PyList_SET_ITEM(entry, INCARNATION, node == Py_None ? PyLong_FromLong(0) : Py_NewRef(FIELD(node, Node, incarnation)));
    PyList_SET_ITEM(entry, TIME_US, PyLong_FromLongLong(time_us));
    if (!PyList_GET_ITEM(entry, TIME_US) || set_number(sequence, PyLong_AsLongLong(*sequence) + 1) < 0) {
        Py_DECREF(entry);
        return NULL;
    }
    PyList_SET_ITEM(entry, SEQUENCE, Py_NewRef(*sequence));
    return entry;
}

#endif

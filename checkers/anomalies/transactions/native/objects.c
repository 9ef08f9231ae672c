/* Reads the steps of a transaction from Python's objects. */

#include "kernel.h"

/* Owns a new reference until the next call, so that an error cannot leak it. */
PyObject *hold(History *h, PyObject *object) {
    if (!object) longjmp(h->escape, 1);
    Py_XSETREF(h->held, object);
    return object;
}

Code code_of(History *h, PyObject *value) {
    if (value == Py_None) return NIL;
    if (PyLong_CheckExact(value)) {
        int overflow;
        Code number = PyLong_AsLongLongAndOverflow(value, &overflow);
        if (!overflow && number > NIL && number < FIRST_ASSIGNED_CODE) return number;
    }
    PyObject *found = PyUnicode_Check(value) ? PyObject_GetItem(h->codes, value)
                                             : PyObject_CallMethod(h->codes, "of", "(O)", value);
    Code code = found ? PyLong_AsLongLong(found) : -1;
    Py_XDECREF(found);
    if (code == -1 && PyErr_Occurred()) longjmp(h->escape, 1);
    return code;
}

/* Returns the length of a list or a tuple, or -1. */
static inline Py_ssize_t length_of(PyObject *value) {
    return PyList_Check(value) || PyTuple_Check(value) ? Py_SIZE(value) : -1;
}

/* Returns the letter of a step's function, or 0 if it is not a letter with a key and a value. */
static inline Py_UCS4 letter_of(PyObject *step) {
    if (length_of(step) != 3) return 0;
    PyObject *f = PySequence_Fast_GET_ITEM(step, 0);
    return PyUnicode_Check(f) && PyUnicode_GET_LENGTH(f) == 1 ? PyUnicode_READ_CHAR(f, 0) : 0;
}

Step *room_for_steps(History *h, Id count) {
    if (count > h->event_step_room) RESIZE(h, h->event_steps, h->event_step_room = count);
    return h->event_steps;
}

/* Puts the steps into `h->event_steps`. Returns their count, or NONE if they are not regular. */
Id read_steps(History *h, PyObject *given) {
    if (length_of(given) < 0 || length_of(given) > MOST_ROWS) return NONE;
    Id count = (Id)length_of(given);
    Step *steps = room_for_steps(h, count);
    for (Id at = 0; at < count; at++) {
        PyObject *step = PySequence_Fast_GET_ITEM(given, at);
        Py_UCS4 letter = letter_of(step);
        if (letter != 'r' && letter != 'w') return NONE;
        steps[at].is_write = letter == 'w';
        steps[at].key = code_of(h, PySequence_Fast_GET_ITEM(step, 1));
        steps[at].value = code_of(h, PySequence_Fast_GET_ITEM(step, 2));
    }
    return count;
}

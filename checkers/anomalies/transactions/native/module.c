/* The Python class `History`. columns.py is its only user, and documents the methods. */

#include "kernel.h"

enum { INTERFACE = 3 };

/* A method that has failed leaves the object BUSY, so that half of a history cannot be checked. */
typedef enum { BUSY, FILLING, FINISHED } Phase;

typedef struct {
    PyObject_HEAD
    Phase phase;
    History history;
} Object;

/* Begins a method, and defines `h`. */
#define ENTER(self, expected) \
    History *h = &(self)->history; \
    if ((self)->phase != (expected)) return PyErr_Format(PyExc_RuntimeError, "the columns are in another phase"); \
    (self)->phase = BUSY; \
    if (setjmp(h->escape)) return nullptr

static PyObject *add(Object *self, PyObject *arguments) {
    PyObject *number, *session, *steps;
    unsigned char outcome;
    if (!PyArg_ParseTuple(arguments, "OObO", &number, &session, &outcome, &steps)) return nullptr;
    ENTER(self, FILLING);
    Id count = read_steps(h, steps);
    if (count == NONE) Py_RETURN_FALSE;
    add_steps(h, code_of(h, session), code_of(h, number), outcome, h->event_steps, count);
    self->phase = FILLING;
    Py_RETURN_TRUE;
}

static PyObject *add_map(Object *self, PyObject *event) {
    ENTER(self, FILLING);
    if (!add_event(h, event)) Py_RETURN_FALSE;
    self->phase = FILLING;
    Py_RETURN_TRUE;
}

static PyObject *add_text(Object *self, PyObject *arguments) {
    const char *text;
    Py_ssize_t size;
    int is_edn;
    if (!PyArg_ParseTuple(arguments, "y#p", &text, &size, &is_edn)) return nullptr;
    ENTER(self, FILLING);
    h->line.is_edn = is_edn;
    Code earlier = h->events.count;
    const char *rest = add_lines(h, text, text + size);
    if (!rest) Py_RETURN_NONE;
    self->phase = FILLING;
    return Py_BuildValue("nL", rest - text, (long long)(h->events.count - earlier));
}

static PyObject *close_events(Object *self, PyObject *) {
    ENTER(self, FILLING);
    end_events(h);
    self->phase = FILLING;
    long long of_nemesis = h->events.of_nemesis, first = h->events.first_time, last = h->events.last_time;
    return Py_BuildValue("LLLN", of_nemesis, first, last, PyBool_FromLong(h->events.has_ties));
}

static PyObject *add_plume(Object *self, PyObject *block) {
    Py_ssize_t size;
    const char *text = PyUnicode_AsUTF8AndSize(block, &size);
    if (!text) return nullptr;
    ENTER(self, FILLING);
    if (!read_plume(h, text, text + size)) Py_RETURN_FALSE;
    self->phase = FILLING;
    Py_RETURN_TRUE;
}

static PyObject *end_plume(Object *self, PyObject *is_zero_initial) {
    ENTER(self, FILLING);
    bool has_own_numbers = keep_plume_numbers(h), has_zeros = is_zero_initial == Py_True && resolve_zeros(h);
    self->phase = FILLING;
    return Py_BuildValue("NN", PyBool_FromLong(has_own_numbers), PyBool_FromLong(has_zeros));
}

static PyObject *finish(Object *self, PyObject *arguments) {
    PyObject *initial;
    int are_reads_repeatable;
    if (!PyArg_ParseTuple(arguments, "Op", &initial, &are_reads_repeatable)) return nullptr;
    ENTER(self, FILLING);
    finish_columns(h);
    Counts counts = find_sources(h, code_of(h, initial), are_reads_repeatable);
    if (counts.is_irregular) Py_RETURN_NONE;
    self->phase = FINISHED;
    return Py_BuildValue("iiiii", h->transactions, counts.failed, counts.empty, counts.reads, counts.observing);
}

static PyObject *check(Object *self, PyObject *arguments) {
    int visibility, has_sessions;
    if (!PyArg_ParseTuple(arguments, "ip", &visibility, &has_sessions)) return nullptr;
    ENTER(self, FINISHED);
    check_level(h, (Visibility)visibility, has_sessions);
    self->phase = FINISHED;
    Py_RETURN_NONE;
}

/* Appends a new reference, which may be nullptr. After an error the list is nullptr. */
static void append(PyObject **list, PyObject *item) {
    if (!item || PyList_Append(*list, item)) Py_CLEAR(*list);
    Py_XDECREF(item);
}

static PyObject *suspects(Object *self, PyObject *) {
    ENTER(self, FINISHED);
    PyObject *found = PyList_New(0);
    for (Id t = 0; found && t < h->transactions; t++) {
        if (!h->is_suspect[t]) continue;
        PyObject *steps = PyList_New(0);
        for (Id s = h->first[t]; steps && s < h->first[t + 1]; s++) {
            long long key = h->key_code[h->key[s]], value = h->value[s];
            if (h->is_write[s] || h->outcome[t] == OK)
                append(&steps, Py_BuildValue("sLL", h->is_write[s] ? "w" : "r", key, value));
        }
        long long number = h->number[t], session = h->session_code[h->session[t]];
        append(&found, Py_BuildValue("LLiN", number, session, h->outcome[t], steps));
    }
    self->phase = FINISHED;
    return found;
}

static PyObject *begin(Object *self) {
    ENTER(self, BUSY);
    /* Most histories have few keys, and a sparse table finds them at the first try. */
    clear_table(h, &h->keys, 4096);
    clear_table(h, &h->sessions, 64);
    clear_table(h, &h->lookup, 0);
    h->largest_number = NIL;
    self->phase = FILLING;
    return (PyObject *)self;
}

static PyObject *create(PyTypeObject *type, PyObject *arguments, PyObject *) {
    PyObject *codes, *spend;
    if (!PyArg_ParseTuple(arguments, "OO", &codes, &spend)) return nullptr;
    Object *self = (Object *)type->tp_alloc(type, 0);
    if (!self) return nullptr;
    self->history.codes = Py_NewRef(codes);
    self->history.spend = Py_NewRef(spend);
    if (!(self->history.open = PyDict_New()) || !begin(self)) Py_CLEAR(self);
    return (PyObject *)self;
}

static void destroy(Object *self) {
    release(&self->history);
    PyMem_Free(self->history.line.tokens);
    Py_XDECREF(self->history.open);
    Py_XDECREF(self->history.held);
    Py_DECREF(self->history.codes);
    Py_DECREF(self->history.spend);
    Py_TYPE(self)->tp_free(self);
}

static PyMethodDef methods[] = {
    {"add", (PyCFunction)add, METH_VARARGS, nullptr},
    {"add_event", (PyCFunction)add_map, METH_O, nullptr},
    {"add_lines", (PyCFunction)add_text, METH_VARARGS, nullptr},
    {"end_events", (PyCFunction)close_events, METH_NOARGS, nullptr},
    {"add_plume", (PyCFunction)add_plume, METH_O, nullptr},
    {"end_plume", (PyCFunction)end_plume, METH_O, nullptr},
    {"finish", (PyCFunction)finish, METH_VARARGS, nullptr},
    {"check", (PyCFunction)check, METH_VARARGS, nullptr},
    {"suspects", (PyCFunction)suspects, METH_NOARGS, nullptr},
    {nullptr, nullptr, 0, nullptr},
};

static PyTypeObject type = {
    PyVarObject_HEAD_INIT(nullptr, 0)
    .tp_name = "fencepost.checkers.anomalies.transactions._kernel.History",
    .tp_basicsize = sizeof(Object),
    .tp_flags = Py_TPFLAGS_DEFAULT,
    .tp_new = create,
    .tp_dealloc = (destructor)destroy,
    .tp_methods = methods,
};

static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "_kernel", .m_size = -1};

PyMODINIT_FUNC PyInit__kernel(void) {
    PyObject *module = PyModule_Create(&definition);
    if (module && (PyModule_AddType(module, &type) || PyModule_AddIntMacro(module, INTERFACE))) Py_CLEAR(module);
    return module;
}

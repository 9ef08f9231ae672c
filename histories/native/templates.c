/* Turns the maps of Porcupine's format into events. ../formats/templates.py makes the templates, and is the only user.
 *
 * A template is (shape, the invocation's recipes, the completion's recipes, ok). A shape or a recipe is a node:
 * (kind, content). The content of a map or a list is a tuple of (name, node). */
#include "reader.h"

enum { CONSTANT_NODE, FREE_NODE, MAP_NODE, LIST_NODE, MOST_FREE_VALUES = 64, OUTLINES = 256 };

/* Borrowed references to the free values of one line. */
typedef struct {
    PyObject *values[MOST_FREE_VALUES];
    int count;
} Free;

#define FIRST(pair) PyTuple_GET_ITEM(pair, 0)
#define SECOND(pair) PyTuple_GET_ITEM(pair, 1)

static bool is_free(PyObject *value) {
    if (PyLong_CheckExact(value)) {
        int overflow;
        long long number = PyLong_AsLongLongAndOverflow(value, &overflow); /* -1 after an overflow */
        return number && number != -1 && number != INT64_MAX;
    }
    if (PyUnicode_CheckExact(value)) {
        Py_ssize_t length = PyUnicode_GET_LENGTH(value), same = 0;
        while (same < Py_MIN(length, 3) && PyUnicode_READ_CHAR(value, same) == (Py_UCS4) "Err"[same]) same++;
        return length && same < 3;
    }
    return (PyFloat_CheckExact(value) || PyList_CheckExact(value) || PyDict_CheckExact(value)) && PyObject_IsTrue(value);
}

PyObject *may_be_free(PyObject *Py_UNUSED(module), PyObject *value) { return PyBool_FromLong(is_free(value)); }

static inline bool is_same(PyObject *one, PyObject *other) {
    return one == other || (Py_TYPE(one) == Py_TYPE(other) && PyObject_RichCompareBool(one, other, Py_EQ) > 0);
}

static bool has_shape(PyObject *value, PyObject *shape, Free *free) {
    long kind = PyLong_AsLong(FIRST(shape));
    PyObject *content = SECOND(shape), *name, *item;
    if (kind == CONSTANT_NODE) return is_same(value, content);
    if (kind == FREE_NODE) {
        if (free->count == MOST_FREE_VALUES) return false;
        free->values[free->count++] = value;
        return (PyObject *)Py_TYPE(value) == content && is_free(value);
    }
    if (!PyDict_CheckExact(value) || PyDict_GET_SIZE(value) != PyTuple_GET_SIZE(content)) return false;
    for (Py_ssize_t at = 0, number = 0; PyDict_Next(value, &at, &name, &item); number++) {
        PyObject *field = PyTuple_GET_ITEM(content, number);
        if (!has_shape(item, SECOND(field), free) || !is_same(name, FIRST(field))) return false;
    }
    return true;
}

static PyObject *made_by(PyObject *recipe, const Free *free) {
    long kind = PyLong_AsLong(FIRST(recipe));
    PyObject *content = SECOND(recipe);
    if (kind == CONSTANT_NODE) return Py_NewRef(content);
    if (kind == FREE_NODE) return Py_NewRef(free->values[PyLong_AsLong(content)]);
    PyObject *made = kind == MAP_NODE ? PyDict_New() : PyList_New(0);
    for (Py_ssize_t at = 0; made && at < PyTuple_GET_SIZE(content); at++) {
        PyObject *part = PyTuple_GET_ITEM(content, at), *item = made_by(SECOND(part), free);
        if (!item || (kind == MAP_NODE ? PyDict_SetItem(made, FIRST(part), item) : PyList_Append(made, item)))
            Py_CLEAR(made);
        Py_XDECREF(item);
    }
    return made;
}

static PyObject *event_of(PyObject *type, PyObject *recipes, const Free *free, Py_ssize_t index, Py_ssize_t line) {
    PyObject *items[EVENT_FIELDS] = {[INDEX] = PyLong_FromSsize_t(index), [LINE] = PyLong_FromSsize_t(line)};
    for (int field = TIME; field < LINE; field++) items[field] = made_by(PyTuple_GET_ITEM(recipes, field), free);
    return named_tuple(type, items, EVENT_FIELDS);
}

/* Returns a hash of the types in a line, and of which values are set. Lines of one shape mostly have the same. */
static uint64_t outline_of(PyObject *value, int levels) {
    if (!levels || !PyDict_CheckExact(value)) return (uintptr_t)Py_TYPE(value) + (value == Py_True || is_free(value));
    uint64_t hash = 0;
    PyObject *item;
    for (Py_ssize_t at = 0; PyDict_Next(value, &at, NULL, &item);)
        hash = (hash + outline_of(item, levels - 1)) * 0x9e3779b97f4a7c15u;
    return hash;
}

/* Returns the template that fits, or NULL. recent: the one that last fitted each outline, which is tried first. */
static PyObject *template_for(PyObject *templates, PyObject *map, Free *free, PyObject *recent[OUTLINES]) {
    PyObject **guess = &recent[(outline_of(map, 2) >> 48) % OUTLINES];
    for (Py_ssize_t at = *guess ? -1 : 0; at < PyList_GET_SIZE(templates); at++) {
        PyObject *template = at < 0 ? *guess : PyList_GET_ITEM(templates, at);
        free->count = 0;
        if (has_shape(map, FIRST(template), free)) return *guess = template;
    }
    return NULL;
}

PyObject *apply_templates(PyObject *Py_UNUSED(module), PyObject *arguments) {
    PyObject *templates, *type, *maps;
    Py_ssize_t start, first_line, position;
    if (!PyArg_ParseTuple(arguments, "O!O&O!nnn", &PyList_Type, &templates, as_tuple_type, &type, &PyList_Type, &maps,
                          &start, &first_line, &position))
        return NULL;
    PyObject *events = PyList_New(0), *oks = PyList_New(0), *recent[OUTLINES] = {NULL};
    for (Py_ssize_t at = Py_MAX(start, 0); events && oks && at < PyList_GET_SIZE(maps); at++) {
        Free free;
        PyObject *template = template_for(templates, PyList_GET_ITEM(maps, at), &free, recent);
        if (!template) break;
        for (int end = 0; events && end < 2; end++) {
            PyObject *event = event_of(type, PyTuple_GET_ITEM(template, 1 + end), &free, position++, first_line + at);
            if (!append_new(events, event) || PyList_Append(oks, end ? PyTuple_GET_ITEM(template, 3) : Py_None))
                Py_CLEAR(events);
        }
    }
    return Py_BuildValue("NN", events, oks);
}

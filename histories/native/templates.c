/* Turns the maps of Porcupine's format into events. ../formats/templates.py makes the templates, and is the only user.
 *
 * A template is (shape, the invocation's recipes, the completion's recipes, ok). A shape or a recipe is a node:
 * (kind, content). The content of a map or a list is a tuple of (name, node). A recipe for one also has its type. */
#include "reader.h"

enum { CONSTANT_NODE, FREE_NODE, MAP_NODE, LIST_NODE, MOST_FREE_VALUES = 64 };

/* The free values of one line. */
typedef struct {
    PyObject *values[MOST_FREE_VALUES];
    int count;
} Free;

#define FIRST(pair) PyTuple_GET_ITEM(pair, 0)
#define SECOND(pair) PyTuple_GET_ITEM(pair, 1)

static void release(Free *free) {
    while (free->count) Py_DECREF(free->values[--free->count]);
}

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

PyObject *may_be_free(PyObject *, PyObject *value) { return PyBool_FromLong(is_free(value)); }

static inline bool is_same(PyObject *one, PyObject *other) {
    return one == other || (Py_TYPE(one) == Py_TYPE(other) && PyObject_RichCompareBool(one, other, Py_EQ) > 0);
}

static bool has_shape(PyObject *value, PyObject *shape, Free *free) {
    long kind = PyLong_AsLong(FIRST(shape));
    PyObject *content = SECOND(shape), *name, *item;
    if (kind == CONSTANT_NODE) return is_same(value, content);
    if (kind == FREE_NODE) {
        if (free->count == MOST_FREE_VALUES) return false;
        free->values[free->count++] = Py_NewRef(value);
        return (PyObject *)Py_TYPE(value) == content && is_free(value);
    }
    if (!PyDict_CheckExact(value) || PyDict_GET_SIZE(value) != PyTuple_GET_SIZE(content)) return false;
    for (Py_ssize_t at = 0, number = 0; PyDict_Next(value, &at, &name, &item); number++) {
        PyObject *field = PyTuple_GET_ITEM(content, number);
        if (!has_shape(item, SECOND(field), free) || !is_same(name, FIRST(field))) return false;
    }
    return true;
}

static inline bool is_text(const Token *token, PyObject *text) {
    return token->kind == TEXT && PyUnicode_CheckExact(text) && PyUnicode_IS_ASCII(text) &&
           PyUnicode_GET_LENGTH(text) == name_length(token) &&
           !memcmp(PyUnicode_1BYTE_DATA(text), token->start + 1, (size_t)name_length(token));
}

/* As `has_shape`, but it makes no objects for the maps and their names. */
static bool scans_as(Scanner *scanner, const Token *token, PyObject *shape, Free *free) {
    if (token->kind != MAP || PyLong_AsLong(FIRST(shape)) != MAP_NODE) {
        PyObject *value = scanned_value(scanner, token);
        bool fits = value && has_shape(value, shape, free);
        Py_XDECREF(value);
        return fits;
    }
    if (token->number != 2 * PyTuple_GET_SIZE(SECOND(shape))) return false;
    Py_ssize_t number = 0;
    EACH_ENTRY(name, token) {
        PyObject *field = PyTuple_GET_ITEM(SECOND(shape), number);
        number++;
        if (!is_text(name, FIRST(field)) || !scans_as(scanner, name + 1, SECOND(field), free)) return false;
    }
    return true;
}

static PyObject *made_by(PyObject *recipe, const Free *free) {
    long kind = PyLong_AsLong(FIRST(recipe));
    PyObject *content = SECOND(recipe);
    if (kind == CONSTANT_NODE) return Py_NewRef(content);
    if (kind == FREE_NODE) return Py_NewRef(free->values[PyLong_AsLong(content)]);
    PyObject *made = PyObject_CallNoArgs(PyTuple_GET_ITEM(recipe, 2));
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

static bool add_events(Batch *batch, PyObject *template, const Free *free) {
    for (int end = 0; end < 2; end++) {
        PyObject *recipes = PyTuple_GET_ITEM(template, 1 + end), *ok = end ? PyTuple_GET_ITEM(template, 3) : Py_None;
        PyObject *event = event_of(batch->event_type, recipes, free, batch->position++, batch->line);
        if (!append_new(batch->events, event) || PyList_Append(batch->oks, ok)) return false;
    }
    batch->line++;
    return true;
}

/* Returns a hash of the kinds of a line's tokens, and of which are set. Lines of one shape mostly have the same. */
static size_t outline_of(const Token *line) {
    uint64_t hash = 0;
    for (const Token *token = line + 1; token < line + line->span; token++) {
        int mark = token->kind == INTEGER ? token->number != 0 : token->start[token->kind == TEXT];
        hash = (hash + (uint64_t)mark + token->kind) * 0x9e3779b97f4a7c15u;
    }
    return (hash >> 48) % OUTLINES;
}

bool add_by_template(Batch *batch, Scanner *scanner, const Token *line) {
    PyObject **guess = &batch->recent[outline_of(line)];
    Free free;
    free.count = 0;
    for (Py_ssize_t at = *guess ? -1 : 0; at < PyList_GET_SIZE(batch->templates) && !PyErr_Occurred(); at++) {
        if (at >= 0) *guess = PyList_GET_ITEM(batch->templates, at);
        bool is_added = scans_as(scanner, line, FIRST(*guess), &free) && add_events(batch, *guess, &free);
        release(&free);
        if (is_added) return true;
    }
    return false;
}

PyObject *apply_templates(PyObject *, PyObject *arguments) {
    Batch batch;
    PyObject *map;
    if (!PyArg_ParseTuple(arguments, "O!O&Onn", &PyList_Type, &batch.templates, as_tuple_type, &batch.event_type, &map,
                          &batch.line, &batch.position))
        return nullptr;
    batch.events = PyList_New(0);
    batch.oks = PyList_New(0);
    Free free = {.count = 0};
    bool is_added = false;
    for (Py_ssize_t at = 0; !is_added && at < PyList_GET_SIZE(batch.templates) && !PyErr_Occurred(); at++) {
        PyObject *template = PyList_GET_ITEM(batch.templates, at);
        is_added = has_shape(map, FIRST(template), &free) && add_events(&batch, template, &free);
        release(&free);
    }
    PyObject *made =
        is_added ? PyTuple_Pack(2, batch.events, batch.oks) : PyErr_Occurred() ? nullptr : Py_NewRef(Py_None);
    Py_XDECREF(batch.events);
    Py_XDECREF(batch.oks);
    return made;
}

/* The class `Scanner`, which makes Python objects of ordinary lines. ../formats/scanning.py and templates.py use it.
 *
 * A function that returns nullptr without an exception has found that the line is not ordinary. */

#include "reader.h"

enum { CACHED_VALUES = 1 << 13, MOST_CACHED_BYTES = 87 };

/* A recent value with its text. Most values recur, so this saves time and memory. */
typedef struct {
    PyObject *value;
    uint8_t length;
    char text[MOST_CACHED_BYTES];
} Cached;

struct Scanner {
    PyObject_HEAD
    /* The constructor's arguments, which own the references below. */
    PyObject *arguments;
    PyObject *event_type, *no_extra, *is_extra, *decode_atom, *make_key, *make_set;
    int shares_collections;
    Line line;
    Cached *cache;
};

static PyObject *value_of(Scanner *self, const Token *token);

/* Adds the entry with this key, and returns whether it is new. */
static bool add_entry(Scanner *self, PyObject *map, const Token *token) {
    PyObject *key = token->kind < LIST ? value_of(self, token) : nullptr;
    if (key && self->line.is_edn && PyUnicode_CheckExact(key)) Py_SETREF(key, PyObject_CallOneArg(self->make_key, key));
    PyObject *value = key ? scanned_value(self, token + 1) : nullptr;
    Py_ssize_t size = PyDict_GET_SIZE(map);
    bool is_new = value && !PyDict_SetItem(map, key, value) && PyDict_GET_SIZE(map) > size;
    Py_XDECREF(key);
    Py_XDECREF(value);
    return is_new;
}

static PyObject *map_of(Scanner *self, const Token *token) {
    PyObject *map = PyDict_New();
    EACH_ENTRY(key, token) if (map && !add_entry(self, map, key)) Py_CLEAR(map);
    return map;
}

static PyObject *list_of(Scanner *self, const Token *token) {
    PyObject *list = PyList_New((Py_ssize_t)token->number);
    Py_ssize_t filled = 0;
    EACH_ITEM(item, token) {
        PyObject *value = list ? value_of(self, item) : nullptr;
        if (value) PyList_SET_ITEM(list, filled++, value);
        else Py_CLEAR(list);
    }
    if (list && token->kind == SET) Py_SETREF(list, PyObject_CallOneArg(self->make_set, list));
    return list;
}

static PyObject *new_value(Scanner *self, const Token *token) {
    if (token->kind == INTEGER) return PyLong_FromLongLong(token->number);
    if (token->kind == TEXT) return PyUnicode_FromStringAndSize(token->start + 1, name_length(token));
    if (token->kind >= LIST) return token->kind == MAP ? map_of(self, token) : list_of(self, token);
    PyObject *atom = PyObject_CallFunction(self->decode_atom, "s#", token->start, token->end - token->start);
    if (!atom && PyErr_ExceptionMatches(PyExc_ValueError)) PyErr_Clear();
    return atom;
}

/* Returns what `make` gives for the token, or what it has recently given for the same text. */
static inline PyObject *cached_value(Scanner *self, const Token *token, PyObject *make(Scanner *, const Token *)) {
    size_t length = (size_t)(token->end - token->start);
    if (length > MOST_CACHED_BYTES || (token->kind >= LIST && !self->shares_collections)) return make(self, token);
    uint32_t hash = 2166136261u; /* FNV-1a */
    for (size_t at = 0; at < length; at++) hash = (hash ^ (uint8_t)token->start[at]) * 16777619u;
    Cached *cached = &self->cache[(hash ^ hash >> 16) % CACHED_VALUES];
    if (cached->length != length || memcmp(cached->text, token->start, length)) {
        PyObject *value = make(self, token);
        if (!value) return nullptr;
        Py_XSETREF(cached->value, value);
        cached->length = (uint8_t)length;
        memcpy(cached->text, token->start, length);
    }
    return Py_NewRef(cached->value);
}

static PyObject *value_of(Scanner *self, const Token *token) {
    return !token || token->kind == NIL_ATOM ? Py_NewRef(Py_None) : cached_value(self, token, new_value);
}

/* The numbers in maps are often times, which would only push other values out of the cache. */
PyObject *scanned_value(Scanner *self, const Token *token) {
    return token->kind == INTEGER ? PyLong_FromLongLong(token->number) : value_of(self, token);
}

/* Returns the fields that are not Jepsen's, unless one of them is another spelling of those. */
static PyObject *new_extra(Scanner *self, const Token *) {
    PyObject *extra = PyDict_New();
    EACH_ENTRY(token, self->line.tokens) {
        if (!extra || number_among(FIELD_NAMES, token) >= 0) continue;
        PyObject *name = value_of(self, token), *is_extra = name ? PyObject_CallOneArg(self->is_extra, name) : nullptr;
        if (is_extra != Py_True || !add_entry(self, extra, token)) Py_CLEAR(extra);
        Py_XDECREF(name);
        Py_XDECREF(is_extra);
    }
    return extra;
}

/* The text from the first extra field to the last has several values, so the cache cannot take it for a single one. */
static PyObject *extra_of(Scanner *self) {
    Token text = {.kind = MAP};
    EACH_ENTRY(name, self->line.tokens) {
        if (number_among(FIELD_NAMES, name) >= 0) continue;
        if (!text.start) text.start = name->start;
        text.end = name[1].end;
    }
    return cached_value(self, &text, new_extra);
}

/* Returns the line as a `HistoryOp`, unless ../formats/fields.py has to interpret one of its fields. */
static PyObject *event_of(Scanner *self, Py_ssize_t line, Py_ssize_t position, bool are_times_numbers) {
    const Token *fields[NAMED_FIELDS];
    int others = find_fields(&self->line, fields), type = number_among(TYPE_NAMES, fields[TYPE]);
    bool is_numbered = fields[PROCESS] && fields[PROCESS]->kind == INTEGER;
    if (others < 0 || type < 0 || !is_name(fields[F]) || !(is_numbered || is_name(fields[PROCESS]))) return nullptr;
    /* On such a line, Python compares the notation of the time with that of earlier ones. */
    if ((others || !is_numbered) && fields[TIME] && !are_times_numbers) return nullptr;
    if (fields[INDEX] && fields[INDEX]->number < 0) return nullptr;
    PyObject *items[EVENT_FIELDS] = {nullptr};
    items[TYPE] = Py_NewRef(type_strings[type]);
    for (int field = PROCESS; field <= ERROR && items[field - 1]; field++) items[field] = value_of(self, fields[field]);
    if (items[ERROR]) items[EXTRA] = others ? extra_of(self) : Py_NewRef(self->no_extra);
    items[INDEX] = PyLong_FromLongLong(fields[INDEX] ? fields[INDEX]->number : position);
    items[TIME] = fields[TIME] ? PyLong_FromLongLong(fields[TIME]->number) : Py_NewRef(Py_None);
    items[LINE] = PyLong_FromSsize_t(line);
    return named_tuple(self->event_type, items, EVENT_FIELDS);
}

static PyObject *scan(Scanner *self, PyObject *arguments) {
    const char *text, *next;
    Py_ssize_t size, line, position;
    int wants_events, are_times_numbers;
    PyObject *events, *maps;
    if (!PyArg_ParseTuple(arguments, "y#nnppO!O!", &text, &size, &line, &position, &wants_events, &are_times_numbers,
                          &PyList_Type, &events, &PyList_Type, &maps))
        return nullptr;
    const char *at = text;
    for (; (next = scan_line(&self->line, at, text + size)); at = next) {
        /* A map may turn out to be no event, so the positions after it are not known. */
        wants_events = wants_events && append_new(events, event_of(self, line++, position++, are_times_numbers));
        if (!wants_events && (PyErr_Occurred() || !append_new(maps, map_of(self, self->line.tokens)))) break;
    }
    return PyErr_Occurred() ? nullptr : PyLong_FromSsize_t(at - text);
}

static PyObject *scan_by_templates(Scanner *self, PyObject *arguments) {
    const char *text, *next;
    Py_ssize_t size;
    Batch batch = {.event_type = self->event_type};
    if (!PyArg_ParseTuple(arguments, "y#O!nnO!O!", &text, &size, &PyList_Type, &batch.templates, &batch.line,
                          &batch.position, &PyList_Type, &batch.events, &PyList_Type, &batch.oks))
        return nullptr;
    const char *at = text;
    while ((next = scan_line(&self->line, at, text + size)) && add_by_template(&batch, self, self->line.tokens)) at = next;
    return PyErr_Occurred() ? nullptr : PyLong_FromSsize_t(at - text);
}

static PyObject *create(PyTypeObject *type, PyObject *arguments, PyObject *) {
    Scanner *self = (Scanner *)type->tp_alloc(type, 0);
    int is_edn = 0;
    if (!self) return nullptr;
    self->arguments = Py_NewRef(arguments);
    if (!(self->cache = PyMem_Calloc(CACHED_VALUES, sizeof *self->cache))) PyErr_NoMemory();
    else
        PyArg_ParseTuple(arguments, "O&OOppO|OO", as_tuple_type, &self->event_type, &self->no_extra, &self->is_extra,
                         &self->shares_collections, &is_edn, &self->decode_atom, &self->make_key, &self->make_set);
    self->line.is_edn = is_edn && self->make_set;
    if (PyErr_Occurred()) Py_CLEAR(self);
    return (PyObject *)self;
}

static void destroy(Scanner *self) {
    for (int at = 0; self->cache && at < CACHED_VALUES; at++) Py_XDECREF(self->cache[at].value);
    PyMem_Free(self->cache);
    PyMem_Free(self->line.tokens);
    Py_DECREF(self->arguments);
    Py_TYPE(self)->tp_free(self);
}

static PyMethodDef methods[] = {
    {"scan", (PyCFunction)scan, METH_VARARGS, nullptr},
    {"scan_by_templates", (PyCFunction)scan_by_templates, METH_VARARGS, nullptr},
    {nullptr, nullptr, 0, nullptr},
};

PyTypeObject scanner_type = {
    PyVarObject_HEAD_INIT(nullptr, 0)
    .tp_name = "fencepost.histories._reader.Scanner",
    .tp_basicsize = sizeof(Scanner),
    .tp_flags = Py_TPFLAGS_DEFAULT,
    .tp_new = create,
    .tp_dealloc = (destructor)destroy,
    .tp_methods = methods,
};

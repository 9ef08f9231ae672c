/* The class `Table`, which holds the events of a history without an object for each, and pairs them into calls.
 * ../tables.py is its only user, and documents the methods. ../pairing.py defines the pairing, and pairs or refuses the
 * histories that are not regular. */

#include "reader.h"

enum { NONE = -1, RECENT_OBJECTS = 1 << 12, MOST_EVENTS = 1 << 28, CALL_FIELDS = 15, SHAPE_BYTES = 7 };
enum { PACE = 1 << 10 }; /* operations between two checks of the limits */
constexpr int64_t NO_TIME = INT64_MAX;

/* objects: the fields from PROCESS to EXTRA, as positions in the table's list of objects.
 * step: how often an invocation has followed a completion at this time. */
typedef struct {
    int64_t index, time;
    int32_t objects[EXTRA - PROCESS + 1], line;
    uint32_t step : 30, type : 2;
} Event;

/* The positions of a call's events, and the number of its kind. */
typedef struct {
    int32_t invocation, completion, kind;
} Call;

typedef struct {
    PyObject_HEAD
    PyObject *event_type, *interval_type, *call_type, *objects;
    /* Whether the events are the ends of intervals. Each invocation is then followed by its completion. */
    bool has_intervals;
    /* The positions of recent objects, by a hash of their address. */
    int32_t recent[RECENT_OBJECTS];
    Event *events;
    Call *calls;
    int32_t event_count, event_room, call_count, kind_count, of_nemesis;
    /* The first and the last time of a client, and the number of moments in one unit of time. */
    int64_t first_time, last_time, unit;
} Table;

static inline PyObject *field_of(const Table *self, int32_t event, int field) {
    return event == NONE ? Py_None : PyList_GET_ITEM(self->objects, self->events[event].objects[field - PROCESS]);
}

static inline bool are_equal(PyObject *one, PyObject *other) { return PyObject_RichCompareBool(one, other, Py_EQ) > 0; }

static inline bool is_pair(PyObject *value) { return PyList_Check(value) && PyList_GET_SIZE(value) == 2; }

static inline bool is_nemesis(PyObject *process) {
    return PyUnicode_Check(process) && !PyUnicode_CompareWithASCIIString(process, "nemesis");
}

/* --- events -------------------------------------------------------------------------------------------------------- */

static inline PyObject *type_of_events(const Table *self) {
    return self->has_intervals ? self->interval_type : self->event_type;
}

static bool read_integer(PyObject *value, int64_t *number) {
    int overflow = 1;
    if (PyLong_CheckExact(value)) *number = PyLong_AsLongLongAndOverflow(value, &overflow);
    return !overflow && *number != NO_TIME;
}

/* Returns whether the event fits the table, which has room for it. */
static bool add_event(Table *self, PyObject *given) {
    if (!self->event_count) self->has_intervals = (PyObject *)Py_TYPE(given) == self->interval_type;
    if ((PyObject *)Py_TYPE(given) != type_of_events(self) || PyTuple_GET_SIZE(given) != EVENT_FIELDS) return false;
    PyObject **fields = &PyTuple_GET_ITEM(given, 0);
    Event event = {.time = NO_TIME};
    int64_t line;
    int type = 0;
    while (type < EVENT_TYPES && fields[TYPE] != type_strings[type]) type++;
    if (type == EVENT_TYPES || !PyDict_Check(fields[EXTRA]) || !read_integer(fields[INDEX], &event.index)) return false;
    if (fields[TIME] != Py_None && !read_integer(fields[TIME], &event.time)) return false;
    if (!read_integer(fields[LINE], &line) || line != (int32_t)line) return false;
    event.type = (uint32_t)type;
    event.line = (int32_t)line;
    for (int field = PROCESS; field <= EXTRA; field++) {
        int32_t *recent = &self->recent[((uintptr_t)fields[field] * 0x9e3779b97f4a7c15u >> 40) % RECENT_OBJECTS];
        if (PyList_GET_ITEM(self->objects, *recent) != fields[field]) {
            if (PyList_Append(self->objects, fields[field])) return false;
            *recent = (int32_t)PyList_GET_SIZE(self->objects) - 1;
        }
        event.objects[field - PROCESS] = *recent;
    }
    self->of_nemesis += is_nemesis(fields[PROCESS]);
    self->events[self->event_count++] = event;
    return true;
}

static PyObject *extend(Table *self, PyObject *batch) {
    if (!PyList_Check(batch) || self->calls) return PyErr_Format(PyExc_TypeError, "add lists, before the pairing");
    int32_t of_nemesis = self->of_nemesis;
    Py_ssize_t added = 0, needed = self->event_count + PyList_GET_SIZE(batch);
    if (needed > self->event_room) {
        Event *events =
            needed > MOST_EVENTS ? nullptr : PyMem_Realloc(self->events, 2 * (size_t)needed * sizeof *events);
        if (!events) return PyErr_NoMemory();
        self->events = events;
        self->event_room = (int32_t)Py_MIN(2 * needed, MOST_EVENTS);
    }
    while (added < PyList_GET_SIZE(batch) && add_event(self, PyList_GET_ITEM(batch, added))) added++;
    return PyErr_Occurred() ? nullptr : Py_BuildValue("ni", added, self->of_nemesis - of_nemesis);
}

static PyObject *event_at(Table *self, Py_ssize_t position) {
    if (position < 0 || position >= self->event_count) return PyErr_Format(PyExc_IndexError, "there is no such event");
    const Event *event = &self->events[position];
    PyObject *items[EVENT_FIELDS] = {
        [INDEX] = PyLong_FromLongLong(event->index),
        [TIME] = event->time == NO_TIME ? Py_NewRef(Py_None) : PyLong_FromLongLong(event->time),
        [TYPE] = Py_NewRef(type_strings[event->type]),
        [LINE] = PyLong_FromLong(event->line),
    };
    for (int field = PROCESS; field <= EXTRA; field++) items[field] = Py_NewRef(field_of(self, (int32_t)position, field));
    return named_tuple(type_of_events(self), items, EVENT_FIELDS);
}

/* --- pairing ------------------------------------------------------------------------------------------------------- */

/* Opens or completes the call of an event, and returns whether that is regular. open: the call of each process. */
static bool match(Table *self, int32_t event, PyObject *open) {
    PyObject *process = field_of(self, event, PROCESS);
    if (!PyLong_CheckExact(process) && !PyUnicode_Check(process)) return false;
    PyObject *number = PyDict_GetItem(open, process);
    if ((self->events[event].type == INVOKE) != !number) return false;
    if (!number) {
        number = PyLong_FromLong(self->call_count);
        self->calls[self->call_count++] = (Call){event, NONE, NONE};
        bool is_stored = number && !PyDict_SetItem(open, process, number);
        Py_XDECREF(number);
        return is_stored;
    }
    Call *call = &self->calls[PyLong_AsLong(number)];
    call->completion = event;
    PyObject *key = field_of(self, call->invocation, KEY), *completed_key = field_of(self, event, KEY);
    return !PyDict_DelItem(open, process) && are_equal(field_of(self, call->invocation, F), field_of(self, event, F)) &&
           !PyFloat_Check(key) && (key == Py_None || completed_key == Py_None || are_equal(key, completed_key));
}

/* Gives an event its step. Returns whether it follows the clients' previous one in time, or both have no time. */
static bool follows(Table *self, Event *event, const Event *previous) {
    self->last_time = event->time;
    if (!previous) self->first_time = event->time;
    else if (event->time != previous->time) return event->time > previous->time && event->time != NO_TIME;
    else event->step = previous->step + (event->type == INVOKE && previous->type != INVOKE);
    self->unit = Py_MAX(self->unit, (int64_t)event->step + 1);
    return true;
}

typedef struct {
    int64_t time;
    int32_t event;
} Start;

static int compare_starts(const void *left, const void *right) {
    const Start *one = left, *other = right;
    return one->time == other->time ? one->event - other->event : one->time < other->time ? -1 : 1;
}

/* Adds the call of an interval, and returns whether it follows the previous one of its process, which `latest` has. */
static bool add_interval(Table *self, int32_t event, PyObject *latest) {
    PyObject *process = field_of(self, event, PROCESS), *number = PyDict_GetItem(latest, process);
    const Event *ends = &self->events[event], *before = number ? &self->events[PyLong_AsLong(number)] : nullptr;
    if (ends[0].type != INVOKE || ends[1].type == INVOKE || ends[1].time == NO_TIME || ends[1].time < ends[0].time)
        return false;
    if (before && (before[0].time == ends->time || (before[1].type != INFO && before[1].time > ends->time))) return false;
    self->calls[self->call_count++] = (Call){event, event + 1, NONE};
    self->last_time = Py_MAX(self->last_time, ends[1].time);
    number = PyLong_FromLong(event);
    bool is_stored = number && !PyDict_SetItem(latest, process, number);
    Py_XDECREF(number);
    return is_stored && !PyFloat_Check(field_of(self, event, KEY));
}

static PyObject *pair_intervals(Table *self, PyObject *first_extras) {
    int32_t count = self->event_count / 2;
    Start *starts = PyMem_Malloc((size_t)count * sizeof *starts);
    PyObject *latest = starts ? PyDict_New() : PyErr_NoMemory();
    bool is_regular = latest && count && !self->of_nemesis && self->event_count % 2 == 0;
    for (int32_t at = 0; is_regular && at < self->event_count; at++) {
        if (at % 2 == 0) starts[at / 2] = (Start){self->events[at].time, at};
        is_regular = !PyDict_Merge(first_extras, field_of(self, at, EXTRA), false);
    }
    if (is_regular) {
        qsort(starts, (size_t)count, sizeof *starts, compare_starts);
        self->first_time = self->last_time = starts[0].time;
        self->unit = 1;
    }
    for (int32_t at = 0; is_regular && at < count; at++) is_regular = add_interval(self, starts[at].event, latest);
    PyMem_Free(starts);
    Py_XDECREF(latest);
    long long first = self->first_time, last = self->last_time;
    if (is_regular && first < last) return Py_BuildValue("iiLLiO", count, 0, first, last, 1, Py_True);
    self->call_count = 0;
    return PyErr_Occurred() ? nullptr : Py_NewRef(Py_None);
}

static PyObject *pair(Table *self, PyObject *first_extras) {
    if (!PyDict_Check(first_extras) || self->calls) return PyErr_Format(PyExc_TypeError, "pair once, with a dict");
    if (!(self->calls = PyMem_Malloc((size_t)self->event_count * sizeof *self->calls))) return PyErr_NoMemory();
    if (self->has_intervals) return pair_intervals(self, first_extras);
    PyObject *open = PyDict_New();
    const Event *previous = nullptr;
    bool is_regular = open != nullptr, do_indexes_grow = true;
    for (int32_t at = 0; is_regular && at < self->event_count; at++) {
        if (is_nemesis(field_of(self, at, PROCESS))) continue;
        Event *event = &self->events[at];
        is_regular = follows(self, event, previous) && match(self, at, open) &&
                     !PyDict_Merge(first_extras, field_of(self, at, EXTRA), false);
        do_indexes_grow &= !previous || event->index >= previous->index;
        previous = event;
    }
    Py_XDECREF(open);
    uint64_t duration = (uint64_t)self->last_time - (uint64_t)self->first_time;
    if (!is_regular || !previous || duration >= (uint64_t)(INT64_MAX / self->unit) || !(duration || do_indexes_grow)) {
        self->call_count = 0;
        return PyErr_Occurred() ? nullptr : Py_NewRef(Py_None);
    }
    long long first = self->first_time, last = self->last_time, unit = duration ? self->unit : 1;
    return Py_BuildValue("iiLLL", self->call_count, self->of_nemesis, first, last, unit);
}

/* --- calls --------------------------------------------------------------------------------------------------------- */

/* As in ../foreign/logical_time.py. */
static PyObject *moment_of(const Table *self, int32_t position) {
    const Event *event = &self->events[position];
    if (self->first_time == self->last_time) return PyLong_FromLong(position);
    return PyLong_FromLongLong(self->unit == 1 ? event->time : (event->time - self->first_time) * self->unit + event->step);
}

static inline int type_of(const Table *self, const Call *call) {
    return call->completion == NONE ? INFO : (int)self->events[call->completion].type;
}

typedef struct {
    PyObject *key, *argument, *result;
} Values;

/* splits_keys: read values as [key value], as ../interpretation/keys.py does. */
static Values values_of(const Table *self, const Call *call, bool splits_keys) {
    PyObject *key = field_of(self, call->invocation, KEY);
    PyObject *argument = field_of(self, call->invocation, VALUE), *result = field_of(self, call->completion, VALUE);
    if (key == Py_None) key = field_of(self, call->completion, KEY);
    if (!splits_keys || key != Py_None || !is_pair(argument)) return (Values){key, argument, result};
    key = PyList_GET_ITEM(argument, 0);
    if (is_pair(result) && are_equal(PyList_GET_ITEM(result, 0), key)) result = PyList_GET_ITEM(result, 1);
    return (Values){key, PyList_GET_ITEM(argument, 1), result};
}

static PyObject *call_object(Table *self, const Call *call, PyObject *clock, PyObject *new_names, bool splits_keys) {
    const Event *invocation = &self->events[call->invocation];
    Values values = values_of(self, call, splits_keys);
    PyObject *f = field_of(self, call->invocation, F);
    PyObject *new_name = PyDict_GET_SIZE(new_names) ? PyDict_GetItem(new_names, f) : nullptr;
    bool is_open = call->completion == NONE;
    PyObject *items[CALL_FIELDS] = {
        moment_of(self, call->invocation),
        type_of(self, call) == INFO ? Py_NewRef(Py_None) : moment_of(self, call->completion),
        Py_NewRef(type_strings[type_of(self, call)]),
        Py_NewRef(field_of(self, call->invocation, PROCESS)),
        Py_NewRef(new_name ? new_name : f),
        Py_NewRef(values.key),
        Py_NewRef(values.argument),
        Py_NewRef(values.result),
        Py_NewRef(field_of(self, call->completion, ERROR)),
        Py_NewRef(field_of(self, call->invocation, EXTRA)),
        is_open ? PyDict_New() : Py_NewRef(field_of(self, call->completion, EXTRA)),
        PyLong_FromLongLong(invocation->index),
        PyLong_FromLong(invocation->line),
        is_open ? Py_NewRef(Py_None) : PyLong_FromLongLong(self->events[call->completion].index),
        Py_NewRef(clock),
    };
    return named_tuple(self->call_type, items, CALL_FIELDS);
}

static PyObject *calls(Table *self, PyObject *arguments) {
    int start, stop, splits_keys;
    PyObject *clock, *new_names;
    if (!PyArg_ParseTuple(arguments, "iiOO!p", &start, &stop, &clock, &PyDict_Type, &new_names, &splits_keys))
        return nullptr;
    PyObject *batch = PyList_New(0);
    for (int at = Py_MAX(start, 0); batch && at < Py_MIN(stop, self->call_count); at++)
        if (!append_new(batch, call_object(self, &self->calls[at], clock, new_names, splits_keys))) Py_CLEAR(batch);
    return PyErr_Occurred() ? (Py_XDECREF(batch), nullptr) : batch;
}

static inline bool is_atom(PyObject *value) { return value == Py_None || PyLong_Check(value) || PyUnicode_Check(value); }

/* Returns a field as `frozen` of ../formats/python_values.py does. done: the result for each object of the table. */
static PyObject *frozen_field(Table *self, int32_t event, PyObject *frozen, PyObject *map_type, PyObject **done) {
    PyObject *value = field_of(self, event, VALUE), *item;
    if (is_atom(value) || (PyObject *)Py_TYPE(value) == map_type) return Py_NewRef(value);
    int32_t position = self->events[event].objects[VALUE - PROCESS];
    PyObject **known = &done[position];
    if (*known) return Py_NewRef(*known);
    bool is_flat = PyDict_CheckExact(value);
    for (Py_ssize_t at = 0; is_flat && PyDict_Next(value, &at, nullptr, &item);) is_flat = is_atom(item);
    *known = PyErr_Occurred() ? nullptr : PyObject_CallOneArg(is_flat ? map_type : frozen, value);
    /* A flat struct equals its frozen copy, so the table need not keep both. */
    if (*known && is_flat) PyList_SetItem(self->objects, position, Py_NewRef(*known));
    return *known;
}

static PyObject *operations(Table *self, PyObject *arguments) {
    PyObject *type, *frozen, *map_type, *new_names, *spend;
    int keeps_all_results;
    if (!PyArg_ParseTuple(arguments, "O&OOO!pO", as_tuple_type, &type, &frozen, &map_type, &PyDict_Type, &new_names,
                          &keeps_all_results, &spend))
        return nullptr;
    PyObject **done = PyMem_Calloc((size_t)PyList_GET_SIZE(self->objects), sizeof *done); /* `made` owns them */
    PyObject *made = done ? PyList_New(0) : PyErr_NoMemory();
    for (int32_t at = 0; made && at < self->call_count; at++) {
        const Call *call = &self->calls[at];
        int outcome = type_of(self, call);
        if (outcome == FAIL) continue;
        PyObject *f = field_of(self, call->invocation, F), *new_name = PyDict_GetItem(new_names, f);
        PyObject *items[] = {
            moment_of(self, call->invocation),
            outcome == INFO ? Py_NewRef(Py_None) : moment_of(self, call->completion),
            Py_NewRef(new_name ? new_name : f),
            frozen_field(self, call->invocation, frozen, map_type, done),
            frozen_field(self, outcome == OK || keeps_all_results ? call->completion : NONE, frozen, map_type, done),
            Py_NewRef(field_of(self, call->invocation, PROCESS)),
            Py_NewRef(values_of(self, call, false).key),
        };
        if (append_new(made, named_tuple(type, items, Py_ARRAY_LENGTH(items))) && PyList_GET_SIZE(made) % PACE == 0)
            Py_XDECREF(PyObject_CallNoArgs(spend));
        if (PyErr_Occurred()) Py_CLEAR(made);
    }
    PyMem_Free(done);
    return made;
}

/* --- kinds of calls ------------------------------------------------------------------------------------------------ */

/* What all calls of one kind have in common. */
typedef struct {
    PyObject *f, *error;
    char type, has_extra, is_echo, has_same_key, key, argument[SHAPE_BYTES], result[SHAPE_BYTES];
} Kind;

static char letter_of_type(PyObject *value) {
    if (value == Py_None || PyBool_Check(value)) return value == Py_None ? 'n' : value == Py_True ? 't' : 'f';
    if (PyUnicode_Check(value)) return PyUnicode_CheckExact(value) ? 's' : 'k';
    if (PyList_CheckExact(value)) return is_pair(value) ? 'p' : 'l';
    if (PyList_Check(value)) return is_pair(value) ? 'P' : 'L';
    return PyLong_CheckExact(value) ? 'i' : PyDict_Check(value) ? 'm' : '?';
}

/* Writes the type of a value, and then the shapes of a list's first and last item, as far as there is room. */
static void write_shape(PyObject *value, char *shape, int room) {
    *shape = letter_of_type(value);
    if (room == 1 || !PyList_Check(value) || !PyList_GET_SIZE(value)) return;
    write_shape(PyList_GET_ITEM(value, 0), shape + 1, room / 2);
    write_shape(PyList_GET_ITEM(value, PyList_GET_SIZE(value) - 1), shape + 1 + room / 2, room / 2);
}

static bool has_other_field(PyObject *extra, PyObject *ignored) {
    PyObject *name;
    for (Py_ssize_t at = 0; PyDict_Next(extra, &at, &name, nullptr);)
        if (PySequence_Contains(ignored, name) <= 0) return true;
    return false;
}

static PyObject *kind_of(const Table *self, const Call *call, PyObject *ignored) {
    Values values = values_of(self, call, false);
    Kind kind;
    memset(&kind, 0, sizeof kind);
    kind.f = field_of(self, call->invocation, F);
    kind.error = field_of(self, call->completion, ERROR);
    kind.type = (char)type_of(self, call);
    kind.has_extra = has_other_field(field_of(self, call->invocation, EXTRA), ignored) ||
                     (call->completion != NONE && has_other_field(field_of(self, call->completion, EXTRA), ignored));
    kind.is_echo = are_equal(values.argument, values.result);
    kind.has_same_key = is_pair(values.argument) && is_pair(values.result) &&
                        are_equal(PyList_GET_ITEM(values.argument, 0), PyList_GET_ITEM(values.result, 0));
    kind.key = letter_of_type(values.key);
    write_shape(values.argument, kind.argument, SHAPE_BYTES);
    write_shape(values.result, kind.result, SHAPE_BYTES);
    return PyErr_Occurred() ? nullptr : PyBytes_FromStringAndSize((const char *)&kind, sizeof kind);
}

static PyObject *classify(Table *self, PyObject *ignored) {
    PyObject *first_calls = PyDict_New();
    self->kind_count = 0;
    for (int32_t at = 0; first_calls && at < self->call_count; at++) {
        PyObject *kind = kind_of(self, &self->calls[at], ignored), *number = kind ? PyLong_FromLong(at) : nullptr;
        PyObject *first = number ? PyDict_SetDefault(first_calls, kind, number) : nullptr;
        if (!first) Py_CLEAR(first_calls);
        else self->calls[at].kind = first == number ? self->kind_count++ : self->calls[PyLong_AsLong(first)].kind;
        Py_XDECREF(kind);
        Py_XDECREF(number);
    }
    if (first_calls) Py_SETREF(first_calls, PyDict_Values(first_calls));
    return first_calls;
}

/* Keeps for each key the call that is the first to return. Returns whether that succeeded. */
static bool note_return(const Table *self, int32_t call, PyObject *key, PyObject *first_returns) {
    PyObject *first = PyDict_GetItem(first_returns, key);
    if (first) {
        int32_t known = self->calls[PyLong_AsLong(first)].completion, own = self->calls[call].completion;
        if (self->has_intervals ? self->events[known].time <= self->events[own].time : known < own) return true;
    }
    PyObject *number = PyLong_FromLong(call);
    bool is_stored = number && !PyDict_SetItem(first_returns, key, number);
    Py_XDECREF(number);
    return is_stored;
}

static PyObject *select_calls(Table *self, PyObject *arguments) {
    const char *is_plain;
    Py_ssize_t kinds;
    int splits_keys;
    if (!PyArg_ParseTuple(arguments, "y#p", &is_plain, &kinds, &splits_keys)) return nullptr;
    PyObject *others = PyList_New(0), *first_returns = PyDict_New();
    for (int32_t at = 0; others && first_returns && at < self->call_count; at++) {
        const Call *call = &self->calls[at];
        if (call->kind == NONE || call->kind >= kinds || !is_plain[call->kind]) {
            if (!append_new(others, PyLong_FromLong(at))) Py_CLEAR(others);
        } else if (type_of(self, call) == OK) {
            if (!note_return(self, at, values_of(self, call, splits_keys).key, first_returns)) Py_CLEAR(others);
        }
    }
    return Py_BuildValue("NN", others, first_returns);
}

/* --- the class ----------------------------------------------------------------------------------------------------- */

static PyObject *create(PyTypeObject *type, PyObject *arguments, PyObject *) {
    PyObject *event_type, *interval_type, *call_type;
    if (!PyArg_ParseTuple(arguments, "O&O&O&", as_tuple_type, &event_type, as_tuple_type, &interval_type, as_tuple_type,
                          &call_type))
        return nullptr;
    Table *self = (Table *)type->tp_alloc(type, 0);
    if (!self) return nullptr;
    self->event_type = Py_NewRef(event_type);
    self->interval_type = Py_NewRef(interval_type);
    self->call_type = Py_NewRef(call_type);
    /* The list has a first object, because all of `recent` refers to that at the start. */
    if (!(self->objects = Py_BuildValue("[O]", Py_None))) Py_CLEAR(self);
    return (PyObject *)self;
}

static void destroy(Table *self) {
    Py_DECREF(self->event_type);
    Py_DECREF(self->interval_type);
    Py_DECREF(self->call_type);
    Py_XDECREF(self->objects);
    PyMem_Free(self->events);
    PyMem_Free(self->calls);
    Py_TYPE(self)->tp_free(self);
}

static PyMethodDef methods[] = {
    {"extend", (PyCFunction)extend, METH_O, nullptr},
    {"pair", (PyCFunction)pair, METH_O, nullptr},
    {"calls", (PyCFunction)calls, METH_VARARGS, nullptr},
    {"operations", (PyCFunction)operations, METH_VARARGS, nullptr},
    {"classify", (PyCFunction)classify, METH_O, nullptr},
    {"select", (PyCFunction)select_calls, METH_VARARGS, nullptr},
    {nullptr, nullptr, 0, nullptr},
};

static PySequenceMethods as_events = {.sq_item = (ssizeargfunc)event_at};

PyTypeObject table_type = {
    PyVarObject_HEAD_INIT(nullptr, 0)
    .tp_name = "fencepost.histories._reader.Table",
    .tp_basicsize = sizeof(Table),
    .tp_flags = Py_TPFLAGS_DEFAULT,
    .tp_new = create,
    .tp_dealloc = (destructor)destroy,
    .tp_as_sequence = &as_events,
    .tp_methods = methods,
};

/* Reads operations from rows or columns, and finds the times, the class and the part of each. */
#include "history.h"

constexpr int SLICE = 4096; /* operations between two checks of the budget and of signals */

/* --- reading operations ------------------------------------------------------------------------------------------- */

static int read_time(PyObject *value, int64_t *time, Py_ssize_t place) {
    int overflow = 0;
    if (!PyLong_Check(value)) {
        PyErr_Format(PyExc_TypeError, "operation %zd has the time %R, which is not an integer", place, value);
        return FAILED;
    }
    *time = PyLong_AsLongLongAndOverflow(value, &overflow);
    if (overflow || *time == NEVER) {
        PyErr_Format(PyExc_ValueError, "operation %zd has the time %R, which does not fit 64 bits", place, value);
        return FAILED;
    }
    return 0;
}

/* Read a column of times directly if it is a buffer of 64-bit integers. */
static int read_times(History *history, PyObject *column, int number) {
    if (!PyObject_CheckBuffer(column)) return 0;
    Py_buffer *buffer = &history->times[number];
    if (PyObject_GetBuffer(column, buffer, PyBUF_FORMAT | PyBUF_ND) < 0) return FAILED;
    history->has_times[number] = 1;
    int fits = buffer->itemsize == 8 && buffer->format && strchr("ql", buffer->format[0]) && !buffer->format[1];
    if (!fits || buffer->len / 8 != history->count) {
        PyErr_SetString(PyExc_ValueError, "a column of times must hold one signed 64-bit integer for each operation");
        return FAILED;
    }
    return 0;
}

static int open_columns(History *history, PyObject *columns) {
    static const char *const names[FIELDS] = {"call", "ret", "f", "argument", "result", "process", "key"};
    history->has_columns = 1;
    history->operations = Py_NewRef(columns);
    history->count = PyObject_Length(columns);
    if (history->count < 0) return FAILED;
    for (int i = 0; i < FIELDS; i++) {
        if (i == PROCESS) continue;
        PyObject *column = PyObject_GetAttrString(columns, names[i]);
        if (!column) return FAILED;
        int result = 0;
        if (column != Py_None && (i > RET || !(result = read_times(history, column, i)))
            && (i > RET || !history->has_times[i])) {
            history->columns[i] = PySequence_Fast(column, "a column must be a sequence");
            if (!history->columns[i]) result = FAILED;
            else if (PySequence_Fast_GET_SIZE(history->columns[i]) != history->count) {
                PyErr_Format(PyExc_ValueError, "the column %s differs in length from the other columns", names[i]);
                result = FAILED;
            }
        }
        Py_DECREF(column);
        if (result < 0) return FAILED;
    }
    return 0;
}

static inline PyObject *cell(History *history, int field, Py_ssize_t place) {
    PyObject *column = history->columns[field];
    return column ? PySequence_Fast_GET_ITEM(column, place) : Py_None;
}

/* Get borrowed references to the operation's fields, and store its times in the history's arrays. */
static int read_operation(History *history, Py_ssize_t place, PyObject **fields) {
    PyObject *call = nullptr, *ret = nullptr;
    if (history->has_columns) {
        for (int i = F; i < FIELDS; i++) fields[i] = cell(history, i, place);
        call = cell(history, CALL, place);
        ret = cell(history, RET, place);
        if (history->has_times[CALL]) history->call[place] = ((int64_t *)history->times[CALL].buf)[place];
        if (history->has_times[RET]) history->ret[place] = ((int64_t *)history->times[RET].buf)[place];
    } else {
        PyObject *operation = PyTuple_GET_ITEM(history->operations, place);
        if (!PyTuple_Check(operation) || PyTuple_GET_SIZE(operation) != FIELDS) {
            PyErr_Format(PyExc_TypeError, "operation %zd is a %s, not an Operation", place,
                         Py_TYPE(operation)->tp_name);
            return FAILED;
        }
        for (int i = 0; i < FIELDS; i++) fields[i] = PyTuple_GET_ITEM(operation, i);
        call = PyTuple_GET_ITEM(operation, CALL);
        ret = PyTuple_GET_ITEM(operation, RET);
    }
    if (!history->has_times[CALL] && read_time(call, &history->call[place], place) < 0) return FAILED;
    if (!history->has_times[RET]) {
        if (ret == Py_None) history->ret[place] = NEVER;
        else if (read_time(ret, &history->ret[place], place) < 0) return FAILED;
    }
    return 0;
}

PyObject *operation_at(History *history, Py_ssize_t place) {
    return PySequence_GetItem(history->operations, place);
}

/* --- classes and parts -------------------------------------------------------------------------------------------- */

static inline int is_in_class_key(const History *history, int field) {
    return (field >= F && field <= RESULT) || history->joined >> field & 1;
}

/* Return a hash of a field, or -1. The `__hash__` of a struct is written in Python, and would take most of the time. */
static Py_hash_t hash_of_field(PyObject *field) {
    if (!PyDict_Check(field) || Py_TYPE(field)->tp_hash == PyObject_HashNotImplemented) return PyObject_Hash(field);
    uint64_t sum = 0;
    PyObject *name, *value;
    for (Py_ssize_t at = 0; PyDict_Next(field, &at, &name, &value);) {
        if (!PyLong_Check(value) && !PyUnicode_Check(value) && !PyFloat_Check(value) && value != Py_None)
            return PyObject_Hash(field);
        sum += mix(mix((uint64_t)PyObject_Hash(name)) ^ (uint64_t)PyObject_Hash(value));
    }
    return (Py_hash_t)(sum & PY_SSIZE_T_MAX);
}

/* Return whether the operation is in the class: equal in the fields of its key, and in whether it crashed. */
static int is_of_class(const History *history, int class_id, PyObject **fields, int crashed) {
    PyObject *sample = PyList_GET_ITEM(history->memo->samples, class_id);
    int is_equal = (PyTuple_GET_ITEM(sample, RET) == Py_None) == crashed;
    for (int i = 0; i < FIELDS && is_equal > 0; i++) {
        if (!is_in_class_key(history, i)) continue;
        PyObject *other = PyTuple_GET_ITEM(sample, i);
        is_equal = other == fields[i] ? 1 : PyObject_RichCompareBool(other, fields[i], Py_EQ);
    }
    return is_equal;
}

/* Grow the hash table of classes. */
static int spread_classes(History *history) {
    const Memo *memo = history->memo;
    size_t places = history->class_places ? 4 * history->class_places : 64;
    int32_t *classes = PyMem_Calloc(places, sizeof *classes);
    if (!classes) {
        PyErr_NoMemory();
        return FAILED;
    }
    for (int number = 0; number < memo->class_count; number++) {
        size_t place = memo->classes[number].hash & (places - 1);
        while (classes[place]) place = (place + 1) & (places - 1);
        classes[place] = number + 1;
    }
    PyMem_Free(history->classes);
    history->classes = classes;
    history->class_places = places;
    return 0;
}

/* As `Contract.view` in ../contract.py. */
static PyObject *view_of(const History *history, PyObject *operation, int crashed) {
    PyObject *view = PyType_GenericAlloc((PyTypeObject *)PyTuple_GET_ITEM(history->view_types, crashed), FIELDS);
    for (int i = 0; view && i < FIELDS; i++) PyTuple_SET_ITEM(view, i, Py_NewRef(PyTuple_GET_ITEM(operation, i)));
    if (view) ((PyTupleObject *)view)->ob_hash = -1;
    return view;
}

static int class_of(History *history, Py_ssize_t place, PyObject **fields) {
    Memo *memo = history->memo;
    int crashed = history->ret[place] == NEVER;
    uint64_t hash = (uint64_t)crashed;
    for (int i = 0; i < FIELDS; i++) {
        if (!is_in_class_key(history, i)) continue;
        Py_hash_t own = hash_of_field(fields[i]);
        if (own == -1) return FAILED;
        hash = mix(hash ^ (uint64_t)own);
    }
    if (2 * (size_t)memo->class_count >= history->class_places && spread_classes(history) < 0) return FAILED;
    size_t at = hash & (history->class_places - 1);
    for (; history->classes[at]; at = (at + 1) & (history->class_places - 1)) {
        int number = history->classes[at] - 1;
        if (memo->classes[number].hash != hash) continue;
        int is_same = is_of_class(history, number, fields, crashed);
        if (is_same) return is_same < 0 ? FAILED : number;
    }
    PyObject *operation = operation_at(history, place);
    if (operation && history->view_types) Py_SETREF(operation, view_of(history, operation, crashed));
    int number = operation ? memo_add_class(memo, operation, hash) : FAILED;
    Py_XDECREF(operation);
    if (number >= 0) history->classes[at] = number + 1;
    return number;
}

static int part_of(History *history, Py_ssize_t place, PyObject *key) {
    Class *class = &history->memo->classes[history->class_of[place]];
    /* A user's `partition` may read any field. */
    if (class->key == key && (history->by_key || !history->contract)) return class->part;
    PyObject *operation = history->by_key ? nullptr : operation_at(history, place);
    PyObject *part =
        history->by_key ? Py_NewRef(key) : operation ? PyObject_CallOneArg(history->partition, operation) : nullptr;
    Py_XDECREF(operation);
    int number = part ? number_in(history->part_numbers, history->parts, part) : FAILED;
    Py_XDECREF(part);
    class = &history->memo->classes[history->class_of[place]];
    class->key = key;
    class->part = number;
    return number;
}

int classify(History *history) {
    PyObject *fields[FIELDS];
    for (Py_ssize_t place = 0; place < history->count; place++) {
        if (place % SLICE == 0) {
            PyObject *answer = PyErr_CheckSignals() < 0 ? nullptr : PyObject_CallFunction(history->spend, "i", 0);
            if (!answer) return FAILED;
            Py_DECREF(answer);
        }
        if (read_operation(history, place, fields) < 0) return FAILED;
        if (history->ret[place] < history->call[place]) {
            PyObject *operation = operation_at(history, place);
            PyObject *words = operation ? PyObject_CallMethod(operation, "words", nullptr) : nullptr;
            if (words)
                PyErr_Format(PyExc_ValueError, "operation %zd, %U, returns at %lld before it is called at %lld", place,
                             words, (long long)history->ret[place], (long long)history->call[place]);
            Py_XDECREF(operation);
            Py_XDECREF(words);
            return FAILED;
        }
        history->class_of[place] = class_of(history, place, fields);
        if (history->class_of[place] < 0) return FAILED;
        history->part_of[place] = history->per_key ? part_of(history, place, fields[KEY]) : 0;
        if (history->part_of[place] < 0) return FAILED;
    }
    return 0;
}

/* --- setup and cleanup -------------------------------------------------------------------------------------------- */

static int open_contract(History *history) {
    history->view_types = PyObject_GetAttrString(history->contract, "view_types");
    PyObject *joined = history->view_types ? PyObject_GetAttrString(history->contract, "joined") : nullptr;
    if (joined) history->joined = PyLong_AsLong(joined);
    Py_XDECREF(joined);
    return PyErr_Occurred() ? FAILED : 0;
}

int open_history(History *history, PyObject *operations) {
    history->memo = memo_new(history->state, history->model, history->effect, history->contract);
    if (!history->memo || (history->contract && open_contract(history) < 0)) return FAILED;
    if (!history->contract && PyObject_IsInstance(operations, history->state->columns)) {
        if (open_columns(history, operations) < 0) return FAILED;
    } else {
        history->operations = PySequence_Tuple(operations);
        if (!history->operations) return FAILED;
        history->count = PyTuple_GET_SIZE(history->operations);
    }
    if (history->count >= INT32_MAX / 4) {
        PyErr_SetString(PyExc_ValueError, "a history must not have more than 500 million operations");
        return FAILED;
    }
    size_t count = (size_t)history->count + 1;
    history->call = PyMem_Malloc(count * sizeof *history->call);
    history->ret = PyMem_Malloc(count * sizeof *history->ret);
    history->class_of = PyMem_Malloc(count * sizeof *history->class_of);
    history->part_of = PyMem_Malloc(count * sizeof *history->part_of);
    history->part_numbers = PyDict_New();
    history->parts = PyList_New(0);
    history->partition = PyObject_GetAttrString(history->model, "partition");
    if (PyErr_Occurred()) return FAILED;
    if (!history->call || !history->ret || !history->class_of || !history->part_of) {
        PyErr_NoMemory();
        return FAILED;
    }
    return history->per_key || !history->count ? 0 : PyList_Append(history->parts, Py_None);
}

void close_history(History *history) {
    memo_release(history->memo);
    Py_XDECREF(history->operations);
    for (int i = 0; i < FIELDS; i++) Py_XDECREF(history->columns[i]);
    for (int i = 0; i < 2; i++)
        if (history->has_times[i]) PyBuffer_Release(&history->times[i]);
    Py_XDECREF(history->part_numbers);
    Py_XDECREF(history->parts);
    Py_XDECREF(history->partition);
    Py_XDECREF(history->view_types);
    PyMem_Free(history->call);
    PyMem_Free(history->ret);
    PyMem_Free(history->class_of);
    PyMem_Free(history->part_of);
    PyMem_Free(history->classes);
    PyMem_Free(history);
}

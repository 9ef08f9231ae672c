/* The Python interface of the compiled search, `_search`. Only ../compiled.py uses it. */
#include "module.h"

#include "search.h"

#include <structmember.h>

constexpr int INTERFACE = 10; /* as in ../compiled.py */

/* --- advancing ----------------------------------------------------------------------------------------------------- */

static PyObject *search_advance(Search *search, PyObject *work) {
    long long more = PyLong_AsLongLong(work);
    if (more < 0) {
        if (!PyErr_Occurred()) PyErr_SetString(PyExc_ValueError, "work must not be negative");
        return nullptr;
    }
    if (search->busy) {
        PyErr_SetString(PyExc_RuntimeError, "the model called back into the running search, or an earlier model call failed");
        return nullptr;
    }
    search->busy = 1;
    search->allowed += (uint64_t)more; /* work beyond one slice is taken from the next ones */
    static int (*const advance[])(Search *) = {
        depth_first_advance, possible_states_advance, depth_first_advance, depth_first_advance};
    int progress = advance[search->kind](search);
    if (progress < 0) return nullptr; /* the search stays busy, because it cannot resume from a half-finished move */
    search->busy = 0;
    ModuleState *state = PyType_GetModuleState(Py_TYPE(search));
    return state ? Py_NewRef(PyTuple_GET_ITEM(state->progress, progress)) : nullptr;
}

/* --- Part --------------------------------------------------------------------------------------------------------- */

static void part_free(Part *part) {
    PyTypeObject *type = Py_TYPE(part);
    Py_XDECREF(part->key);
    Py_XDECREF(part->history);
    Py_XDECREF(part->order);
    memo_release(part->memo);
    PyMem_Free(part->members);
    PyMem_Free(part->pendings);
    PyMem_Free(part->events);
    PyMem_Free(part->crashed);
    PyMem_Free(part->crashed_members);
    PyObject_Free(part);
    Py_DECREF(type);
}

/* Return the part's operations: the whole history, or this part as a lazy sequence. */
static PyObject *part_operations(Part *part, void *) {
    return Py_NewRef(part->members ? (PyObject *)part : part->history);
}

static Search *new_search(Part *part, PyTypeObject *type, Kind kind) {
    Search *search = PyObject_New(Search, type);
    if (!search) return nullptr;
    memset((char *)search + sizeof(PyObject), 0, sizeof *search - sizeof(PyObject));
    search->kind = kind;
    search->moves.late_limit = kind == TIMELY_SEARCH ? 0 : INT_MAX;
    Py_INCREF(part);
    if (moves_begin(&search->moves, part) < 0) Py_CLEAR(search);
    return search;
}

static PyObject *part_search(Part *part, PyObject *number) {
    ModuleState *state = PyType_GetModuleState(Py_TYPE(part));
    long kind = PyLong_AsLong(number);
    return !state || PyErr_Occurred() ? nullptr : (PyObject *)new_search(part, state->search_type, (Kind)kind);
}

static PyObject *part_probe(Part *part, PyObject *work) {
    ModuleState *state = PyType_GetModuleState(Py_TYPE(part));
    Search *search = state ? new_search(part, state->search_type, DEPTH_FIRST) : nullptr;
    PyObject *progress = search ? search_advance(search, work) : nullptr;
    if (search) part->explored = (int)search->explored;
    Py_XDECREF(search);
    return progress;
}

static Py_ssize_t part_length(Part *part) { return part->size; }

static PyObject *part_item(Part *part, Py_ssize_t place) {
    if (place < 0 || place >= part->size) {
        PyErr_SetString(PyExc_IndexError, "a part has no such operation");
        return nullptr;
    }
    return PySequence_GetItem(part->history, part->members ? part->members[place] : place);
}

static PyGetSetDef part_properties[] = {
    {"operations", (getter)part_operations, nullptr, "The operations.", nullptr},
    {nullptr, nullptr, nullptr, nullptr, nullptr},
};

static PyMemberDef part_members[] = {
    {"key", T_OBJECT, offsetof(Part, key), READONLY, "The name of the part."},
    {"size", T_INT, offsetof(Part, size), READONLY, "The number of operations."},
    {"width", T_INT, offsetof(Part, most_pending), READONLY, "How many operations may be pending at a time."},
    {"crashed_count", T_INT, offsetof(Part, crashed_bits), READONLY, "The number of crashed updates."},
    {"order", T_OBJECT, offsetof(Part, order), READONLY, "For a user's model, the linearization that was found."},
    {"explored", T_INT, offsetof(Part, explored), READONLY, "How many configurations the probe explored."},
    {nullptr, 0, 0, 0, nullptr},
};

static PyMethodDef part_methods[] = {
    {"search", (PyCFunction)part_search, METH_O, "search(kind) -> Search"},
    {"probe", (PyCFunction)part_probe, METH_O, "probe(work) -> Progress of a search limited to that work"},
    {nullptr, nullptr, 0, nullptr},
};

static PyType_Slot part_slots[] = {
    {Py_tp_dealloc, part_free}, {Py_sq_length, part_length}, {Py_sq_item, part_item}, {Py_tp_getset, part_properties}, {Py_tp_members, part_members},
    {Py_tp_methods, part_methods}, {Py_tp_doc, "A part of a history, ready to be searched."}, {0, nullptr},
};

static PyType_Spec part_spec = {
    "fencepost.checkers.linearizability._search.Part", sizeof(Part), 0,
    Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, part_slots};

/* --- Search ------------------------------------------------------------------------------------------------------- */

static void search_free(Search *search) {
    PyTypeObject *type = Py_TYPE(search);
    Py_XDECREF(search->moves.part);
    moves_free(&search->moves);
    PyMem_Free(search->stack.bytes);
    PyMem_Free(search->furthest.bytes);
    tried_free(&search->tried);
    possible_free(&search->possible);
    lookahead_free(&search->lookahead);
    PyObject_Free(search);
    Py_DECREF(type);
}

static PyObject *search_get_failure_point(Search *search, PyObject *) {
    ModuleState *state = PyType_GetModuleState(Py_TYPE(search));
    return state ? search_failure_point(search, state) : nullptr;
}

static PyObject *search_memory(Search *search, void *) {
    const Layout *layout = &search->moves.layout;
    size_t pools = search->stack.room + search->furthest.room;
    return PyLong_FromSize_t(
        sizeof *search + moves_bytes(&search->moves) + pools * layout->bytes + tried_bytes(&search->tried, layout)
        + possible_bytes(&search->possible, layout) + lookahead_bytes(&search->lookahead, search->moves.part, layout));
}

static PyGetSetDef search_properties[] = {
    {"memory_bytes", (getter)search_memory, nullptr, "Approximate memory use.", nullptr},
    {nullptr, nullptr, nullptr, nullptr, nullptr},
};

static PyMemberDef search_members[] = {
    {"explored", T_ULONGLONG, offsetof(Search, explored), READONLY, "Configurations explored."},
    {"placed", T_INT, offsetof(Search, placed), READONLY, "The most returns that a configuration got past."},
    {nullptr, 0, 0, 0, nullptr},
};

static PyMethodDef search_methods[] = {
    {"advance", (PyCFunction)search_advance, METH_O, "advance(work) -> Progress"},
    {"failure_point", (PyCFunction)search_get_failure_point, METH_NOARGS, "failure_point() -> FailurePoint"},
    {nullptr, nullptr, 0, nullptr},
};

static PyType_Slot search_slots[] = {
    {Py_tp_dealloc, search_free}, {Py_tp_getset, search_properties}, {Py_tp_members, search_members},
    {Py_tp_methods, search_methods}, {Py_tp_doc, "A search over a part, run in slices."}, {0, nullptr},
};

static PyType_Spec search_spec = {
    "fencepost.checkers.linearizability._search.Search", sizeof(Search), 0,
    Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, search_slots};

/* --- the module --------------------------------------------------------------------------------------------------- */

static int add_type(PyObject *module, PyTypeObject **into, PyType_Spec *spec) {
    *into = (PyTypeObject *)PyType_FromModuleAndSpec(module, spec, nullptr);
    return *into ? 0 : -1;
}

static const struct {
    const char *module, *name;
    size_t place;
} IMPORTS[] = {
    {"operation", "Columns", offsetof(ModuleState, columns)},
    {"operation", "Inconsistent", offsetof(ModuleState, inconsistent)},
    {"pure.transitions", "refuse_hint", offsetof(ModuleState, refuse_hint)},
    {"models.effects", "ADDED", offsetof(ModuleState, added)},
    {"models.effects", "SAME", offsetof(ModuleState, same)},
    {"models.effects", "REFUSED", offsetof(ModuleState, refused)},
    {"search.interface", "FrontierEntry", offsetof(ModuleState, entry)},
    {"search.interface", "FailurePoint", offsetof(ModuleState, failure_point)},
    {"search.interface", "PROGRESS", offsetof(ModuleState, progress)},
};
constexpr size_t IMPORTED = sizeof IMPORTS / sizeof *IMPORTS;

static PyObject **imported(ModuleState *state, size_t number) {
    return (PyObject **)((char *)state + IMPORTS[number].place);
}

static int module_execute(PyObject *module) {
    ModuleState *state = PyModule_GetState(module);
    for (size_t i = 0; i < IMPORTED; i++) {
        PyObject *name = PyUnicode_FromFormat("fencepost.checkers.linearizability.%s", IMPORTS[i].module);
        PyObject *from = name ? PyImport_Import(name) : nullptr;
        *imported(state, i) = from ? PyObject_GetAttrString(from, IMPORTS[i].name) : nullptr;
        Py_XDECREF(name);
        Py_XDECREF(from);
        if (!*imported(state, i)) return -1;
    }
    if (PyModule_AddIntConstant(module, "INTERFACE", INTERFACE) < 0) return -1;
    if (add_type(module, &state->part_type, &part_spec) < 0) return -1;
    return add_type(module, &state->search_type, &search_spec);
}

static int module_traverse(PyObject *module, visitproc visit, void *arg) {
    ModuleState *state = PyModule_GetState(module);
    Py_VISIT(state->part_type);
    Py_VISIT(state->search_type);
    for (size_t i = 0; i < IMPORTED; i++) Py_VISIT(*imported(state, i));
    return 0;
}

static int module_clear(PyObject *module) {
    ModuleState *state = PyModule_GetState(module);
    Py_CLEAR(state->part_type);
    Py_CLEAR(state->search_type);
    for (size_t i = 0; i < IMPORTED; i++) Py_CLEAR(*imported(state, i));
    return 0;
}

static PyMethodDef module_methods[] = {
    {"parts", prepare, METH_VARARGS, "parts(operations, model, effect, init_part, per_key, by_key, spend, contract) -> list of Part"},
    {nullptr, nullptr, 0, nullptr},
};

static PyModuleDef_Slot module_slots[] = {{Py_mod_exec, module_execute}, {0, nullptr}};

static PyModuleDef module_definition = {
    PyModuleDef_HEAD_INIT, "_search", "The compiled search for linearizations.", sizeof(ModuleState), module_methods,
    module_slots, module_traverse, module_clear, nullptr};

PyMODINIT_FUNC PyInit__search(void) { return PyModuleDef_Init(&module_definition); }

/* Numbers the classes of operations and the states, and caches the model's transitions. See ../pure/transitions.py. */
#include "search.h"

constexpr int FIRST_PLACES = 256;
constexpr int MOST_STATE_LEVELS = 32;

static int grow(Memo *memo) {
    size_t places = memo->places ? 4 * memo->places : FIRST_PLACES;
    uint64_t *keys = PyMem_Calloc(places, sizeof *keys);
    int32_t *after = PyMem_Malloc(places * sizeof *after);
    if (!keys || !after) {
        PyMem_Free(keys);
        PyMem_Free(after);
        PyErr_NoMemory();
        return FAILED;
    }
    for (size_t i = 0; i < memo->places; i++) {
        if (!memo->keys[i]) continue;
        size_t place = mix(memo->keys[i]) & (places - 1);
        while (keys[place]) place = (place + 1) & (places - 1);
        keys[place] = memo->keys[i];
        after[place] = memo->after[i];
    }
    PyMem_Free(memo->keys);
    PyMem_Free(memo->after);
    memo->keys = keys;
    memo->after = after;
    memo->places = places;
    return 0;
}

int32_t number_in(PyObject *numbers, PyObject *values, PyObject *value) {
    PyObject *known = PyDict_GetItemWithError(numbers, value);
    if (known) return (int32_t)PyLong_AsLong(known);
    if (PyErr_Occurred()) return FAILED;
    Py_ssize_t number = PyList_GET_SIZE(values);
    PyObject *made = PyLong_FromSsize_t(number);
    int result = made && number < INT32_MAX ? PyDict_SetItem(numbers, value, made) : FAILED;
    Py_XDECREF(made);
    return result < 0 || PyList_Append(values, value) < 0 ? FAILED : (int32_t)number;
}

static int32_t number_of(Memo *memo, PyObject *state) { return number_in(memo->states, memo->values, state); }

/* Return whether a state is certainly hashable, and cannot be changed in place. */
static int is_immutable(const Memo *memo, PyObject *state, int levels) {
    if (PyLong_Check(state) || PyUnicode_Check(state) || state == Py_None || PyFloat_Check(state)) return 1;
    int holds = levels > 0;
    if (PyTuple_Check(state)) {
        for (Py_ssize_t i = 0; holds && i < PyTuple_GET_SIZE(state); i++)
            holds = is_immutable(memo, PyTuple_GET_ITEM(state, i), levels - 1);
        return holds;
    }
    if (!PyFrozenSet_CheckExact(state)) return PySet_Contains(memo->immutable_types, (PyObject *)Py_TYPE(state)) > 0;
    PyObject *elements = PySequence_Tuple(state);
    if (!elements) PyErr_Clear();
    holds = elements && is_immutable(memo, elements, levels);
    Py_XDECREF(elements);
    return holds;
}

/* Return whether the result of `step` is a refused value or a (bool, state), or is a set of states with one. */
static int may_be_rejection(const Memo *memo, PyObject *after, int is_set) {
    if (after == Py_None || after == Py_False) return PySet_Contains(memo->refused_values, after) > 0;
    if (!PyTuple_CheckExact(after)) return 0;
    for (Py_ssize_t i = 0; is_set && i < PyTuple_GET_SIZE(after); i++)
        if (may_be_rejection(memo, PyTuple_GET_ITEM(after, i), 0)) return 1;
    return PyTuple_GET_SIZE(after) == 2 && PyBool_Check(PyTuple_GET_ITEM(after, 0));
}

/* A user's `step` is called directly until one of its states needs the contract's checks. Return whether this one is
 * the first that does. */
static int starts_checking(Memo *memo, PyObject *state) {
    if (!memo->contract || memo->step == memo->checked_step) return 0;
    if (is_immutable(memo, state, MOST_STATE_LEVELS) && !may_be_rejection(memo, state, memo->has_state_sets)) return 0;
    Py_SETREF(memo->step, Py_NewRef(memo->checked_step));
    return 1;
}

/* Return an attribute, or nullptr if there is none. After an earlier error it does nothing. */
static PyObject *optional(PyObject *owner, const char *name) {
    if (!owner || PyErr_Occurred() || !PyObject_HasAttrString(owner, name)) return nullptr;
    return PyObject_GetAttrString(owner, name);
}

int32_t memo_initial(Memo *memo, PyObject *state) {
    if (state) starts_checking(memo, state);
    int32_t number = state ? number_of(memo, state) : FAILED;
    Py_XDECREF(state);
    return number;
}

Memo *memo_new(const ModuleState *module, PyObject *model, PyObject *effect, PyObject *contract) {
    Memo *memo = PyMem_Calloc(1, sizeof *memo);
    if (!memo) return (Memo *)PyErr_NoMemory();
    memo->references = 1;
    memo->module = module;
    memo->model = Py_NewRef(model);
    memo->effect = effect == Py_None ? nullptr : Py_NewRef(effect);
    memo->step = PyObject_GetAttrString(model, "step");
    memo->contract = Py_XNewRef(contract);
    memo->checked_step = optional(contract, "checked_step");
    memo->immutable_types = optional(contract, "immutable_types");
    memo->refused_values = optional(contract, "refused_values");
    if (!memo->effect) {
        memo->readonly = optional(model, "readonly");
        memo->overwrites = optional(model, "overwrites");
        PyObject *has_state_sets = optional(model, "has_state_sets");
        memo->has_state_sets = has_state_sets == Py_True;
        Py_XDECREF(has_state_sets);
    }
    memo->states = PyDict_New();
    memo->values = PyList_New(0);
    memo->samples = PyList_New(0);
    if (!PyErr_Occurred() && grow(memo) >= 0) {
        memo->initial = memo_initial(memo, PyObject_CallMethod(model, "init", nullptr));
        if (memo->initial != FAILED) return memo;
    }
    memo_release(memo);
    return nullptr;
}

void memo_release(Memo *memo) {
    if (!memo || --memo->references) return;
    for (int i = 0; i < memo->class_count; i++) Py_XDECREF(memo->classes[i].amount);
    PyObject *held[] = {memo->model, memo->step, memo->effect, memo->states, memo->values, memo->samples,
                        memo->readonly, memo->overwrites, memo->contract, memo->checked_step, memo->immutable_types,
                        memo->refused_values};
    for (size_t i = 0; i < sizeof held / sizeof *held; i++) Py_XDECREF(held[i]);
    PyMem_Free(memo->classes);
    PyMem_Free(memo->keys);
    PyMem_Free(memo->after);
    PyMem_Free(memo);
}

/* --- transitions -------------------------------------------------------------------------------------------------- */

/* Raise the error for a wrong hint. ../pure/transitions.py builds the message. */
static int32_t refuse_hint(Memo *memo, int32_t state, int32_t class_id) {
    PyObject *answer = PyObject_CallFunctionObjArgs(
        memo->module->refuse_hint, memo->model, PyList_GET_ITEM(memo->samples, class_id),
        PyList_GET_ITEM(memo->values, state), nullptr);
    Py_XDECREF(answer);
    return FAILED;
}

static int32_t ask(Memo *memo, int32_t state, int32_t class_id) {
    PyObject *before = PyList_GET_ITEM(memo->values, state);
    PyObject *arguments[] = {nullptr, before, PyList_GET_ITEM(memo->samples, class_id)};
    PyObject *after = PyObject_Vectorcall(memo->step, arguments + 1, 2 | PY_VECTORCALL_ARGUMENTS_OFFSET, nullptr);
    if (!after) return FAILED;
    int is_refusal = PyObject_TypeCheck(after, (PyTypeObject *)memo->module->inconsistent);
    if (!is_refusal && after != before && starts_checking(memo, after)) {
        Py_DECREF(after);
        return ask(memo, state, class_id);
    }
    memo->asked += memo->has_state_sets && PyTuple_Check(before) ? (uint64_t)PyTuple_GET_SIZE(before) : 1;
    int32_t number = is_refusal ? REFUSED : after == before ? state : number_of(memo, after);
    Py_DECREF(after);
    const Class *class = &memo->classes[class_id];
    int agrees = (class->target == REFUSED || number == class->target)
                 && (!class->pure || memo->has_state_sets || number == REFUSED || number == state);
    return number == FAILED || agrees ? number : refuse_hint(memo, state, class_id);
}

/* Apply a class with an `ADDED` effect to a state. See ../models/effects.py. */
static int32_t add(Memo *memo, int32_t state, PyObject *amount) {
    PyObject *value = PyList_GET_ITEM(memo->values, state);
    if (Py_TYPE(value) != Py_TYPE(amount)) return REFUSED;
    PyObject *sum = PyNumber_Add(value, amount);
    int32_t number = sum ? number_of(memo, sum) : FAILED;
    Py_XDECREF(sum);
    return number;
}

int32_t memo_ask(Memo *memo, int32_t state, int32_t class_id) {
    PyObject *amount = memo->classes[class_id].amount;
    int32_t after = amount ? add(memo, state, amount) : ask(memo, state, class_id);
    if (after == FAILED) return after;
    /* Calling the model may have changed the table, so look for a free slot only now. */
    if (10 * (memo->used + 1) > 6 * memo->places && grow(memo) < 0) return FAILED;
    uint64_t key = ((uint64_t)(uint32_t)state << 32 | (uint32_t)class_id) + 1;
    size_t place = mix(key) & (memo->places - 1);
    while (memo->keys[place] && memo->keys[place] != key) place = (place + 1) & (memo->places - 1);
    memo->used += !memo->keys[place];
    memo->keys[place] = key;
    memo->after[place] = after;
    return after;
}

/* --- classes ------------------------------------------------------------------------------------------------------- */

/* Convert one outcome of an effect to a state number, or to a marker that `memo_next` understands. */
static int32_t read_after(Memo *memo, PyObject *after) {
    return after == memo->module->same ? SAME : after == memo->module->refused ? REFUSED : number_of(memo, after);
}

/* Call the model's `effect` (../models/effects.py) and store the result in the class. */
static int read_effect(Memo *memo, Class *class, PyObject *operation) {
    PyObject *fields[] = {PyTuple_GET_ITEM(operation, F), PyTuple_GET_ITEM(operation, ARGUMENT),
                          PyTuple_GET_ITEM(operation, RESULT), PyTuple_GET_ITEM(operation, RET) == Py_None ? Py_True : Py_False};
    PyObject *effect = PyObject_Vectorcall(memo->effect, fields, 4, nullptr);
    if (!effect) return FAILED;
    PyObject *known = PyTuple_GET_ITEM(effect, 0), *there = PyTuple_GET_ITEM(effect, 1), *elsewhere = PyTuple_GET_ITEM(effect, 2);
    if (known == memo->module->added) class->amount = Py_NewRef(there);
    else {
        class->elsewhere = class->there = read_after(memo, elsewhere);
        if (there != elsewhere) {
            class->there = read_after(memo, there);
            class->known = number_of(memo, known);
        }
        class->pure = class->there < 0 && class->elsewhere < 0;
        if (there == elsewhere && class->there >= 0) class->target = class->there;
    }
    Py_DECREF(effect);
    return class->there == FAILED || class->elsewhere == FAILED || class->known == FAILED ? FAILED : 0;
}

/* Return the value of a hint for the operation, or 0 if the model does not have that hint. */
static int holds(PyObject *hint, PyObject *operation) {
    if (!hint) return 0;
    PyObject *answer = PyObject_CallOneArg(hint, operation);
    int is_true = answer ? PyObject_IsTrue(answer) : FAILED;
    Py_XDECREF(answer);
    return is_true;
}

int memo_add_class(Memo *memo, PyObject *operation, uint64_t hash) {
    int number = memo->class_count;
    if (number == memo->class_room) {
        size_t room = 2 * (size_t)number + 32;
        Class *classes = PyMem_Realloc(memo->classes, room * sizeof *classes);
        if (!classes) {
            PyErr_NoMemory();
            return FAILED;
        }
        memo->classes = classes;
        memo->class_room = (int)room;
    }
    Class class = {.hash = hash, .known = REFUSED, .there = ASK, .elsewhere = ASK, .target = REFUSED};
    int is_blind = 0;
    if (memo->effect) {
        if (read_effect(memo, &class, operation) < 0) return FAILED;
    } else {
        int is_pure = holds(memo->readonly, operation);
        is_blind = is_pure < 0 ? FAILED : holds(memo->overwrites, operation);
        if (is_blind < 0) return FAILED;
        class.pure = (char)is_pure;
    }
    memo->classes[number] = class;
    memo->class_count++;
    if (PyList_Append(memo->samples, operation) < 0) return FAILED;
    if (!is_blind) return number;
    int32_t target = memo_ask(memo, memo->initial, number);
    if (target == REFUSED) target = refuse_hint(memo, memo->initial, number);
    memo->classes[number].target = target;
    return target == FAILED ? FAILED : number;
}

/* Splits operations into parts, with classes, slots and events sorted by time. See ../pure/preparation.py. */
#include "history.h"

/* --- one part ----------------------------------------------------------------------------------------------------- */

typedef struct {
    uint64_t key;
    int32_t operation;
} Timed;

/* Sort stably by time. Histories are nearly sorted, so try an insertion sort first, then a radix sort. */
static int sort(Timed *items, Timed *room, int32_t count) {
    int64_t shifts = 8 * (int64_t)count + 64;
    for (int32_t i = 1; i < count; i++) {
        Timed item = items[i];
        int32_t at = i;
        for (; at && items[at - 1].key > item.key; at--) items[at] = items[at - 1];
        items[at] = item;
        shifts -= i - at;
        if (shifts < 0) break;
    }
    if (shifts >= 0) return 0;
    uint64_t least = UINT64_MAX, most = 0;
    for (int32_t i = 0; i < count; i++) {
        if (items[i].key < least) least = items[i].key;
        if (items[i].key > most) most = items[i].key;
    }
    int is_moved = 0;
    for (int shift = 0; shift < 64 && (most - least) >> shift; shift += 11) {
        uint32_t starts[2049] = {};
        for (int32_t i = 0; i < count; i++) starts[((items[i].key - least) >> shift & 2047) + 1]++;
        for (int i = 0; i < 2048; i++) starts[i + 1] += starts[i];
        for (int32_t i = 0; i < count; i++) room[starts[(items[i].key - least) >> shift & 2047]++] = items[i];
        Timed *other = items;
        items = room;
        room = other;
        is_moved = !is_moved;
    }
    return is_moved; /* whether the result is in `room` */
}

typedef struct {
    Timed *calls, *returns, *room;
    int32_t *classes, *slots, *crashed_of;
} Scratch;

static Timed *sorted(Timed **items, Timed **room, int32_t count) {
    if (sort(*items, *room, count)) {
        Timed *other = *items;
        *items = *room;
        *room = other;
    }
    return *items;
}

/* Sort the calls and returns by time. At equal times, calls come first. */
static int order_events(History *history, Part *part, Scratch *scratch) {
    int32_t calls = 0, returns = 0;
    for (int32_t i = 0; i < part->size; i++) {
        Py_ssize_t place = part->members ? part->members[i] : i;
        const uint64_t sign = UINT64_C(1) << 63;
        int crashed = history->ret[place] == NEVER;
        if (crashed && part->memo->classes[scratch->classes[i]].pure) continue;
        scratch->calls[calls++] = (Timed){(uint64_t)history->call[place] ^ sign, i};
        if (!crashed) scratch->returns[returns++] = (Timed){(uint64_t)history->ret[place] ^ sign, i};
    }
    /* Ties keep their order, because an aborted insertion sort or radix sort does not reorder equal keys. */
    Timed *call = sorted(&scratch->calls, &scratch->room, calls);
    Timed *ret = sorted(&scratch->returns, &scratch->room, returns);
    part->events = PyMem_Malloc((size_t)(calls + returns + 1) * sizeof *part->events);
    if (!part->events) {
        PyErr_NoMemory();
        return FAILED;
    }
    int32_t count = 0;
    for (int32_t c = 0, r = 0; c < calls || r < returns;)
        if (r == returns || (c < calls && call[c].key <= ret[r].key)) part->events[count++] = call[c++].operation;
        else part->events[count++] = -1 - ret[r++].operation;
    part->event_count = count;
    part->return_count = returns;
    return 0;
}

static void fill_pending(Part *part, Scratch *scratch, int32_t operation, int32_t slot) {
    const Class *class = &part->memo->classes[scratch->classes[operation]];
    part->pendings[operation] = (Pending){
        operation, 0, scratch->classes[operation], slot,
        class->target != REFUSED, class->pure};
}

/* Give crashed operations of the same class adjacent bits, in the order of their calls. */
static int number_crashed(Part *part, Scratch *scratch, int32_t crashed) {
    part->crashed = PyMem_Calloc((size_t)crashed + 1, sizeof *part->crashed);
    part->crashed_members = PyMem_Malloc(((size_t)crashed + 1) * sizeof *part->crashed_members);
    if (!part->crashed || !part->crashed_members) {
        PyErr_NoMemory();
        return FAILED;
    }
    for (int pass = 0; pass < 2; pass++) {
        for (int32_t i = 0; i < part->event_count; i++) {
            int32_t operation = part->events[i];
            if (operation < 0 || part->pendings[operation].slot >= 0) continue;
            const Pending *pending = &part->pendings[operation];
            if (!pass) {
                int32_t number = scratch->crashed_of[pending->class_id];
                if (number < 0) {
                    number = part->crashed_count++;
                    scratch->crashed_of[pending->class_id] = number;
                    part->crashed[number] = (CrashedClass){0, 0, 0, pending->class_id, pending->blind};
                }
                part->crashed[number].count++;
                part->pendings[operation].slot = -1 - number;
            } else {
                CrashedClass *class = &part->crashed[-1 - pending->slot];
                part->crashed_members[class->first + class->count++] = operation;
            }
        }
        int32_t shift = 0;
        for (int32_t i = 0; i < part->crashed_count && !pass; i++) {
            part->crashed[i].shift = part->crashed[i].first = shift;
            shift += part->crashed[i].count;
            part->crashed[i].count = 0;
        }
    }
    part->crashed_bits = crashed;
    return 0;
}

static int assign_slots(Part *part, Scratch *scratch) {
    part->pendings = PyMem_Malloc(((size_t)part->size + 1) * sizeof *part->pendings);
    if (!part->pendings) {
        PyErr_NoMemory();
        return FAILED;
    }
    for (int32_t i = 0; i < part->size; i++) part->pendings[i].deadline = -1;
    for (int32_t i = 0; i < part->event_count; i++)
        if (part->events[i] < 0) part->pendings[-1 - part->events[i]].deadline = i;
    int32_t free_count = 0, crashed = 0;
    for (int32_t i = 0; i < part->event_count; i++) {
        int32_t event = part->events[i];
        if (event < 0) {
            scratch->slots[free_count++] = part->pendings[-1 - event].slot;
            continue;
        }
        int32_t deadline = part->pendings[event].deadline;
        part->last_call = i;
        crashed += deadline < 0;
        fill_pending(part, scratch, event, deadline < 0 ? -1 : free_count ? scratch->slots[--free_count] : part->width++);
        part->pendings[event].deadline = deadline < 0 ? i : deadline;
    }
    part->most_pending = part->width + crashed;
    return crashed ? number_crashed(part, scratch, crashed) : 0;
}

static int prepare_part(History *history, Part *part, Scratch *scratch) {
    for (int32_t i = 0; i < part->size; i++)
        scratch->classes[i] = history->class_of[part->members ? part->members[i] : i];
    int result = order_events(history, part, scratch);
    if (!result) result = assign_slots(part, scratch);
    for (int32_t i = 0; i < part->size; i++) scratch->crashed_of[scratch->classes[i]] = -1; /* reset for the next part */
    return result;
}

static int scratch_begin(Scratch *scratch, const History *history) {
    size_t count = (size_t)history->count + 1, classes = (size_t)history->memo->class_count + 1;
    scratch->calls = PyMem_Malloc(count * sizeof *scratch->calls);
    scratch->returns = PyMem_Malloc(count * sizeof *scratch->returns);
    scratch->room = PyMem_Malloc(count * sizeof *scratch->room);
    scratch->classes = PyMem_Malloc(count * sizeof *scratch->classes);
    scratch->slots = PyMem_Malloc(count * sizeof *scratch->slots);
    scratch->crashed_of = PyMem_Malloc(classes * sizeof *scratch->crashed_of);
    if (!scratch->calls || !scratch->returns || !scratch->room || !scratch->classes || !scratch->slots
        || !scratch->crashed_of) {
        PyErr_NoMemory();
        return FAILED;
    }
    memset(scratch->crashed_of, -1, classes * sizeof *scratch->crashed_of);
    return 0;
}

static void scratch_end(Scratch *scratch) {
    PyMem_Free(scratch->calls);
    PyMem_Free(scratch->returns);
    PyMem_Free(scratch->room);
    PyMem_Free(scratch->classes);
    PyMem_Free(scratch->slots);
    PyMem_Free(scratch->crashed_of);
}

/* --- all parts ---------------------------------------------------------------------------------------------------- */

static int make_parts(History *history, Scratch *scratch, PyObject *made) {
    Py_ssize_t part_count = PyList_GET_SIZE(history->parts);
    int32_t *sizes = PyMem_Calloc((size_t)part_count + 1, sizeof *sizes);
    if (!sizes) {
        PyErr_NoMemory();
        return FAILED;
    }
    for (Py_ssize_t i = 0; i < history->count; i++) sizes[history->part_of[i]]++;
    int result = 0;
    for (Py_ssize_t p = 0; p < part_count && !result; p++) {
        Part *part = PyObject_New(Part, history->state->part_type);
        if (!part) {
            result = FAILED;
            break;
        }
        memset((char *)part + sizeof(PyObject), 0, sizeof *part - sizeof(PyObject));
        part->key = Py_NewRef(PyList_GET_ITEM(history->parts, p));
        part->history = Py_NewRef(history->operations);
        part->memo = history->memo;
        part->memo->references++;
        part->initial = history->init_part == Py_None
                            ? part->memo->initial
                            : memo_initial(part->memo, PyObject_CallOneArg(history->init_part, part->key));
        if (part->initial == FAILED) result = FAILED;
        part->members = part_count == 1 ? nullptr : PyMem_Malloc((size_t)sizes[p] * sizeof *part->members);
        part->size = part_count == 1 ? sizes[p] : 0;
        if (part_count > 1 && !part->members) {
            PyErr_NoMemory();
            result = FAILED;
        }
        if (!result) result = PyList_Append(made, (PyObject *)part);
        Py_DECREF(part);
    }
    for (Py_ssize_t i = 0; i < history->count && part_count > 1 && !result; i++) {
        Part *part = (Part *)PyList_GET_ITEM(made, history->part_of[i]);
        part->members[part->size++] = (int32_t)i;
    }
    for (Py_ssize_t p = 0; p < part_count && !result; p++)
        result = prepare_part(history, (Part *)PyList_GET_ITEM(made, p), scratch);
    PyMem_Free(sizes);
    return result;
}

/* parts(operations, model, effect, init_part, per_key, by_key, spend, contract) -> list of Part. See `prepare` in
 * ../pure/preparation.py.
 *
 * effect: the model's method, if it alone defines the transitions; otherwise None. init_part: the model's method, or
 * None. by_key: the part of an operation depends only on its key. */
PyObject *prepare(PyObject *module, PyObject *arguments) {
    PyObject *operations, *model, *effect, *init_part, *spend, *contract;
    int per_key, by_key;
    if (!PyArg_ParseTuple(arguments, "OOOOppOO", &operations, &model, &effect, &init_part, &per_key, &by_key, &spend,
                          &contract))
        return nullptr;
    History *history = PyMem_Calloc(1, sizeof *history);
    if (!history) return PyErr_NoMemory();
    history->state = PyModule_GetState(module);
    history->model = model;
    history->effect = effect;
    history->init_part = init_part;
    history->spend = spend;
    history->contract = contract == Py_None ? nullptr : contract;
    history->per_key = per_key;
    history->by_key = by_key;
    PyObject *made = PyList_New(0);
    Scratch scratch = {};
    if (!made || open_history(history, operations) < 0 || classify(history) < 0
        || scratch_begin(&scratch, history) < 0 || make_parts(history, &scratch, made) < 0)
        Py_CLEAR(made);
    scratch_end(&scratch);
    close_history(history);
    return made;
}

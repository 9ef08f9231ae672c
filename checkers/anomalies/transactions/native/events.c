/* Pairs the events of EDN or JSON Lines, and fills the columns with their transactions. Ordinary lines come as text,
 * and others as the objects that Python's parser returns. histories/formats/fields.py and histories/pairing.py define
 * the events, and read or refuse any others. */

#include "kernel.h"

/* An event of a client, whose steps are in `h->event_steps`. `steps` is their count, or NONE if its value is nil. */
typedef struct {
    Code index, time, process;
    int type;
    Id steps;
} Event;

/* Returns whether a client's event follows the last one by its index and by its time. All or none have a time. */
static bool is_in_order(Events *events, const Event *event) {
    if (event->index < events->next_index) return false;
    if (!events->next_index) events->first_time = event->time;
    else if (event->time == events->last_time) events->has_ties |= event->type == INVOKE && events->has_just_completed;
    else if (event->time < events->last_time || events->last_time == NIL) return false;
    events->next_index = event->index + 1;
    events->last_time = event->time;
    events->has_just_completed = event->type != INVOKE;
    return true;
}

/* An open invocation, as the content of a bytes object. */
typedef struct {
    Event event;
    Step steps[];
} Invocation;

/* Adds a transaction. Returns whether the completion has the steps of the invocation. */
static bool complete(History *h, const Invocation *asked, int outcome, Id count) {
    const Step *steps = h->event_steps;
    if (outcome != OK && count == NONE) steps = asked->steps;
    else if (count != asked->event.steps) return false;
    for (Id at = 0; at < asked->event.steps; at++) {
        Step step = steps[at], wanted = asked->steps[at];
        if (step.is_write != wanted.is_write || step.key != wanted.key) return false;
        if (step.is_write && step.value != wanted.value) return false;
    }
    add_steps(h, asked->event.process, asked->event.index, (uint8_t)outcome, steps, asked->event.steps);
    return true;
}

/* Keeps an invocation, or adds a transaction at its completion. Returns whether the event is regular. */
static bool pair_event(History *h, const Event *event) {
    if (!is_in_order(&h->events, event)) return false;
    PyObject *process = hold(h, PyLong_FromLongLong(event->process)), *open = PyDict_GetItem(h->open, process);
    if (event->type != INVOKE) {
        if (!open || !complete(h, (Invocation *)PyBytes_AS_STRING(open), event->type, event->steps)) return false;
        if (PyDict_DelItem(h->open, process)) longjmp(h->escape, 1);
        return true;
    }
    if (open || event->steps == NONE) return false;
    open = PyBytes_FromStringAndSize(nullptr, (Py_ssize_t)(sizeof(Invocation) + (size_t)event->steps * sizeof(Step)));
    if (!open) longjmp(h->escape, 1);
    Invocation *invocation = (Invocation *)PyBytes_AS_STRING(open);
    invocation->event = *event;
    for (Id at = 0; at < event->steps; at++) invocation->steps[at] = h->event_steps[at];
    int has_failed = PyDict_SetItem(h->open, process, open);
    Py_DECREF(open);
    if (has_failed) longjmp(h->escape, 1);
    return true;
}

/* Adds the transactions that never completed. */
void end_events(History *h) {
    PyObject *open;
    for (Py_ssize_t at = 0; PyDict_Next(h->open, &at, nullptr, &open);)
        complete(h, (Invocation *)PyBytes_AS_STRING(open), INFO, NONE);
    PyDict_Clear(h->open);
}

/* --- from objects -------------------------------------------------------------------------------------------------- */

static inline bool is_text(PyObject *value, const char *text) {
    return PyUnicode_Check(value) && PyUnicode_IS_ASCII(value) && *(char *)PyUnicode_DATA(value) == *text &&
           !PyUnicode_CompareWithASCIIString(value, text);
}

static int index_in(const char *const *texts, PyObject *value) {
    for (int at = 0; texts[at]; at++)
        if (is_text(value, texts[at])) return at;
    return NONE;
}

/* Reads a time or an index, and leaves `number` as it is for nil. Returns whether it is one of the two. */
static bool read_whole(PyObject *value, Code *number) {
    int overflow;
    if (!PyLong_CheckExact(value)) return value == Py_None;
    *number = PyLong_AsLongLongAndOverflow(value, &overflow);
    return !overflow && *number != NIL && *number != INT64_MAX;
}

/* Returns whether the event is regular. */
bool add_event(History *h, PyObject *map) {
    if (!PyDict_CheckExact(map)) return false;
    PyObject *fields[NAMED_FIELDS], *name, *value;
    for (int field = 0; field < NAMED_FIELDS; field++) fields[field] = Py_None;
    unsigned seen = 1u << KEY;
    for (Py_ssize_t at = 0; PyDict_Next(map, &at, &name, &value);) {
        int field = index_in(FIELD_NAMES, name);
        if (field == NONE || seen & 1u << field) return false;
        seen |= 1u << field;
        fields[field] = value;
    }
    PyObject *process = fields[PROCESS];
    Event event = {h->events.count++, NIL, NIL, index_in(TYPE_NAMES, fields[TYPE]), NONE};
    if (event.type == NONE || !read_whole(fields[INDEX], &event.index) || !read_whole(fields[TIME], &event.time))
        return false;
    if (is_text(process, "nemesis")) {
        h->events.of_nemesis++;
        return true;
    }
    if (!is_text(fields[F], "txn") || !(PyLong_CheckExact(process) || PyUnicode_Check(process))) return false;
    if (event.type == OK && fields[ERROR] != Py_None) return false;
    if (fields[VALUE] != Py_None && (event.steps = read_steps(h, fields[VALUE])) == NONE) return false;
    event.process = code_of(h, process);
    return pair_event(h, &event);
}

/* --- from text ----------------------------------------------------------------------------------------------------- */

/* Returns whether the token is nil, a name, or a number that is its own code. */
static inline bool scan_code(History *h, const Token *token, Code *code) {
    if (token->kind == INTEGER) return (*code = token->number) < FIRST_ASSIGNED_CODE;
    *code = NIL;
    if (is_name(token)) *code = code_of(h, hold(h, PyUnicode_FromStringAndSize(token->start + 1, name_length(token))));
    return token->kind == NIL_ATOM || is_name(token);
}

/* Returns whether the line is a client's event with plain steps. Any other line has to come as an object. */
static bool scan_event(History *h, Event *event) {
    const Token *fields[NAMED_FIELDS];
    /* Only Python can say whether these are well formed. */
    if (h->line.kinds & (1u << OTHER_ATOM | 1u << MAP) || find_fields(&h->line, fields) || fields[KEY]) return false;
    const Token *process = fields[PROCESS], *value = fields[VALUE];
    event->index = fields[INDEX] ? fields[INDEX]->number : h->events.count;
    event->time = fields[TIME] ? fields[TIME]->number : NIL;
    event->type = number_among(TYPE_NAMES, fields[TYPE]);
    event->steps = NONE;
    if (event->type < 0 || (event->type == OK && fields[ERROR] && fields[ERROR]->kind != NIL_ATOM)) return false;
    if (!is_named(fields[F], "txn") || !process || process->kind == NIL_ATOM || is_named(process, "nemesis")) return false;
    if (!scan_code(h, process, &event->process)) return false;
    if (!value || value->kind == NIL_ATOM) return true;
    if (value->kind != LIST) return false;
    Step *step = room_for_steps(h, event->steps = (Id)value->number);
    EACH_ITEM(item, value) {
        if (item->kind != LIST || item->number != 3 || item->span != 4) return false;
        if (!is_name(item + 1) || name_length(item + 1) != 1) return false;
        step->is_write = item[1].start[1] == 'w';
        if (!step->is_write && item[1].start[1] != 'r') return false;
        if (!scan_code(h, item + 2, &step->key) || !scan_code(h, item + 3, &step->value)) return false;
        step++;
    }
    return true;
}

/* Adds lines up to the first that is not ordinary, and returns its start, or nullptr if an event is not regular. */
const char *add_lines(History *h, const char *text, const char *end) {
    Event event;
    for (const char *next; (next = scan_line(&h->line, text, end)) && scan_event(h, &event); text = next) {
        h->events.count++;
        if (!pair_event(h, &event)) return nullptr;
    }
    return text;
}

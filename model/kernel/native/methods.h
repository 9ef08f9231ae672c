/* The common case of the kernel's most frequent methods.
 *
 * Each function has the name of its Python method, which defines what it does. It first checks, without changing
 * anything, that this is the common case. If not, it calls the Python method. */
#ifndef FENCEPOST_KERNEL_METHODS_H
#define FENCEPOST_KERNEL_METHODS_H

#include "heap.h"

#define FAST_PATH(class, method) \
    static PyObject *class##_##method(PyObject *self, PyObject *const *args, Py_ssize_t count, PyObject *keywords)
#define IN_PYTHON(class, method) call_in_python(class##_##method##_in_python, self, args, count, keywords)

static PyObject *call_in_python(
    PyObject *function, PyObject *self, PyObject *const *args, Py_ssize_t count, PyObject *keywords
) {
    PyObject *method = PyMethod_New(function, self);
    PyObject *result = method ? PyObject_Vectorcall(method, args, count, keywords) : NULL;
    Py_XDECREF(method);
    return result;
}

/* Return whether the dict certainly lacks the key. */
static int lacks(PyObject *dict, PyObject *key) {
    int found = !is_dict(dict) || !key || (PyDict_GET_SIZE(dict) && PyDict_Contains(dict, key));
    if (found) PyErr_Clear();
    return !found;
}

/* Return whether neither a tracer nor a probe wants to know of this message. `offset` selects the probes' table. */
static int is_unwatched(PyObject *scheduler, Py_ssize_t offset, PyObject *message) {
    PyObject *probes = FIELD(scheduler, Scheduler, probes);
    if (FIELD(scheduler, Scheduler, tracer) != Py_None) return 0;
    if (probes == Py_None) return 1;
    return IS(probes, Probes) && PyType_HasFeature(Py_TYPE(message), Py_TPFLAGS_HEAPTYPE)
        && lacks(*(PyObject **)((char *)probes + offset), ((PyHeapTypeObject *)Py_TYPE(message))->ht_name);
}

/* --- time ---------------------------------------------------------------------------------------------------------- */

/* Run a popped entry, unless it is cancelled or its node cannot run it. Return 1 if it ran, or -1 with an exception. */
static int run_entry(PyObject *scheduler, PyObject *entry, long long events) {
    PyObject *callback = PyList_GET_ITEM(entry, CALLBACK), *node = PyList_GET_ITEM(entry, NODE);
    if (callback == Py_None) return 0;
    Py_XSETREF(FIELD(scheduler, Scheduler, now_us), Py_NewRef(PyList_GET_ITEM(entry, TIME_US)));
    if (node != Py_None) {
        if (!is_same_number(FIELD(node, Node, incarnation), PyList_GET_ITEM(entry, INCARNATION))) return 0;
        if (FIELD(node, Node, paused) == Py_True) return PyList_Append(FIELD(node, Node, backlog), entry);
    }
    if (set_number(&FIELD(scheduler, Scheduler, events), events + 1) < 0) return -1;
    PyObject *args = Py_NewRef(PyList_GET_ITEM(entry, ARGS)); /* the callback may cancel its own entry */
    Py_INCREF(callback);
    PyObject *result = PyObject_Call(callback, args, NULL);
    Py_DECREF(callback);
    Py_DECREF(args);
    Py_XDECREF(result);
    return result ? 1 : -1;
}

static int is_plain_entry(PyObject *entry) {
    PyObject *node = PyList_GET_ITEM(entry, NODE);
    return PyList_GET_ITEM(entry, CALLBACK) == Py_None
        || (PyTuple_CheckExact(PyList_GET_ITEM(entry, ARGS))
            && (node == Py_None || (IS(node, Node) && is_list(FIELD(node, Node, backlog), 0))));
}

FAST_PATH(Scheduler, _run_heap) {
    long long end_us, time_us, events;
    while (count == 1 && !keywords && as_number(args[0], &end_us) && FIELD(self, Scheduler, tracer) == Py_None) {
        PyObject *heap = FIELD(self, Scheduler, heap);
        if (!is_list(heap, 0) || !as_number(FIELD(self, Scheduler, events), &events)) break;
        if (PyList_GET_SIZE(heap) == 0) Py_RETURN_TRUE;
        PyObject *entry = PyList_GET_ITEM(heap, 0);
        if (!is_list(entry, ENTRY_SIZE) || !as_number(PyList_GET_ITEM(entry, TIME_US), &time_us)) break;
        if (time_us > end_us) Py_RETURN_TRUE;
        if (!is_plain_entry(entry)) break;
        if (!(entry = pop_entry(heap))) return NULL;
        int ran = run_entry(self, entry, events);
        Py_DECREF(entry);
        if (ran < 0) return NULL;
        if (ran && FIELD(self, Scheduler, stopped) == Py_True) Py_RETURN_FALSE;
    }
    return IN_PYTHON(Scheduler, _run_heap);
}

/* Return whether the node's timers are on time, and the time. */
static int as_punctual(PyObject *node, long long *now_us) {
    return FIELD(node, Node, stalls) == Py_None && FIELD(node, Node, incarnation)
        && as_scheduler(FIELD(node, Node, scheduler), now_us);
}

FAST_PATH(Node, schedule) {
    long long delay_us, now_us;
    if (count < 2 || keywords || !as_number(args[0], &delay_us) || !as_punctual(self, &now_us))
        return IN_PYTHON(Node, schedule);
    PyObject *scheduler = FIELD(self, Node, scheduler);
    PyObject *entry = new_entry(scheduler, now_us + delay_us, Py_NewRef(args[1]), tuple_of(args + 2, count - 2), self);
    if (entry && push_entry(FIELD(scheduler, Scheduler, heap), entry) < 0) Py_CLEAR(entry);
    return entry;
}

/* --- sending ------------------------------------------------------------------------------------------------------- */

static int is_alive(PyObject *connection) {
    return IS(connection, Connection) && FIELD(connection, Transport, alive) == Py_True;
}

static PyObject *send_item(PyObject *connection, long direction, long long correlation, PyObject *message) {
    PyObject *way = PyLong_FromLong(direction), *id = PyLong_FromLongLong(correlation);
    PyObject *item = way && id ? PyTuple_Pack(2, id, message) : NULL;
    PyObject *result = item ? CALL_METHOD(transmit, connection, way, item) : NULL;
    Py_XDECREF(way);
    Py_XDECREF(id);
    Py_XDECREF(item);
    return none_after(result);
}

FAST_PATH(Connection, send) {
    if (count != 1 || keywords || !is_alive(self)) return IN_PYTHON(Connection, send);
    return send_item(self, TO_SERVER, MESSAGE, args[0]);
}

FAST_PATH(Reply, push) {
    if (count != 1 || keywords || !is_alive(FIELD(self, Reply, connection))) return IN_PYTHON(Reply, push);
    return send_item(FIELD(self, Reply, connection), TO_CLIENT, MESSAGE, args[0]);
}

FAST_PATH(Node, request) {
    int has_idle_end = keywords && PyTuple_GET_SIZE(keywords) == 1 && PyTuple_GET_ITEM(keywords, 0) == on_idle_end_text;
    PyObject *network = FIELD(self, Node, network);
    if (count < 5 || (keywords && !has_idle_end) || !network) return IN_PYTHON(Node, request);
    PyObject *context = tuple_of(args + 5, count - 5);
    if (!context) return NULL;
    PyObject *result = CALL_METHOD(
        request, network, self, args[0], args[1], args[2], args[3], args[4], context,
        has_idle_end ? args[count] : Py_None);
    Py_DECREF(context);
    return none_after(result);
}

/* Return the client's connection if it is open, as a borrowed reference. */
static PyObject *open_connection(PyObject *network, PyObject *client, PyObject *destination, PyObject *channel) {
    PyObject *connections = FIELD(network, Network, _connections), *node_id = FIELD(client, Node, node_id);
    PyObject *key = is_dict(connections) && node_id ? PyTuple_Pack(3, node_id, destination, channel) : NULL;
    PyObject *connection = key ? PyDict_GetItemWithError(connections, key) : NULL;
    Py_XDECREF(key);
    if (!connection) PyErr_Clear();
    int is_open = is_alive(connection)
        && is_same_number(FIELD(connection, Transport, client_incarnation), FIELD(client, Node, incarnation));
    return is_open ? connection : NULL;
}

FAST_PATH(Network, request) {
    long long timeout_us, now_us, horizon_us, correlation;
    if (count != 8 || keywords || !IS(args[0], Node)) return IN_PYTHON(Network, request);
    PyObject *client = args[0], *request = args[3], *callback = args[5], *context = args[6], *on_idle_end = args[7];
    PyObject *connection = open_connection(self, client, args[1], args[2]), *scheduler = FIELD(client, Node, scheduler);
    if (!connection || callback == Py_None || !as_number(args[4], &timeout_us) || !as_punctual(client, &now_us)
        || !as_number(FIELD(scheduler, Scheduler, horizon_us), &horizon_us)
        || !is_list(FIELD(scheduler, Scheduler, distant), 0) || !is_dict(FIELD(connection, Connection, pending))
        || !as_number(FIELD(connection, Connection, correlation), &correlation))
        return IN_PYTHON(Network, request);

    PyObject *result = NULL, *timer = NULL, *pending = NULL, *id = PyLong_FromLongLong(correlation + 1);
    Py_INCREF(connection);
    if (!id) goto done;
    Py_SETREF(FIELD(connection, Connection, correlation), Py_NewRef(id));
    long long due_us = now_us + timeout_us;
    timer = new_entry(scheduler, due_us, PyObject_GetAttr(connection, time_out_text), tuple_of(&id, 1), client);
    if (!timer) goto done;
    if (due_us > horizon_us ? PyList_Append(FIELD(scheduler, Scheduler, distant), timer)
                            : push_entry(FIELD(scheduler, Scheduler, heap), timer)) goto done;
    pending = PyTuple_Pack(3, callback, context, timer);
    if (!pending || PyDict_SetItem(FIELD(connection, Connection, pending), id, pending) < 0) goto done;
    Py_XSETREF(FIELD(connection, Connection, on_idle_end), Py_NewRef(on_idle_end));
    result = send_item(connection, TO_SERVER, correlation + 1, request);
done:
    Py_DECREF(connection);
    Py_XDECREF(id);
    Py_XDECREF(timer);
    Py_XDECREF(pending);
    return result;
}

FAST_PATH(Reply, send) {
    PyObject *connection = FIELD(self, Reply, connection), *id = FIELD(self, Reply, correlation);
    long long correlation;
    if (count != 1 || keywords || !is_alive(connection) || !as_number(id, &correlation) || correlation < 0
        || !is_dict(FIELD(connection, Connection, unanswered)))
        return IN_PYTHON(Reply, send);
    PyObject *unanswered = FIELD(connection, Connection, unanswered);
    if (!lacks(unanswered, id) && PyDict_DelItem(unanswered, id) < 0) return NULL;
    return send_item(connection, TO_CLIENT, correlation, args[0]);
}

/* Return the scheduler if the arguments are a direction and an item that nothing watches. */
static PyObject *scheduler_of_item(PyObject *transport, PyObject *const *args, Py_ssize_t probed, long long *direction) {
    PyObject *links = FIELD(transport, Transport, links);
    PyObject *scheduler = IS(links, Links) ? FIELD(links, Links, scheduler) : NULL;
    int is_plain = as_direction(args[0], direction) && is_tuple(args[1], 2) && IS(scheduler, Scheduler)
        && is_tuple(FIELD(transport, Transport, routes), 2)
        && is_unwatched(scheduler, probed, PyTuple_GET_ITEM(args[1], 1));
    return is_plain ? scheduler : NULL;
}

FAST_PATH(Transport, transmit) {
    long long direction, now_us, latency_us, jitter_us, last_us;
    PyObject *scheduler = count == 2 && !keywords ? scheduler_of_item(self, args, Probes_sends_offset, &direction) : NULL;
    PyObject *links = FIELD(self, Transport, links), *streams = FIELD(self, Transport, _random_bits);
    PyObject *arrivals = FIELD(self, Transport, _last_arrival_us);
    if (!as_scheduler(scheduler, &now_us) || !as_number(FIELD(links, Links, latency_us), &latency_us)
        || !lacks(FIELD(links, Links, extra_latency_us), PyTuple_GET_ITEM(FIELD(self, Transport, routes), direction))
        || !FIELD(links, Links, jitter_bits) || !is_tuple(streams, 2) || !is_list(arrivals, 2)
        || !as_number(PyList_GET_ITEM(arrivals, direction), &last_us))
        return IN_PYTHON(Transport, transmit);

    PyObject *jitter = PyObject_CallOneArg(PyTuple_GET_ITEM(streams, direction), FIELD(links, Links, jitter_bits));
    jitter_us = jitter ? PyLong_AsLongLong(jitter) : -1;
    Py_XDECREF(jitter);
    if (jitter_us == -1 && PyErr_Occurred()) return NULL;
    long long arrival_us = Py_MAX(now_us + latency_us + jitter_us, last_us);
    PyObject *entry = new_entry(
        scheduler, arrival_us, PyObject_GetAttr(self, deliver_text), PyTuple_Pack(3, args[0], args[1], Py_True), Py_None);
    if (entry && (PyList_SetItem(arrivals, direction, Py_NewRef(PyList_GET_ITEM(entry, TIME_US))) < 0
                  || push_entry(FIELD(scheduler, Scheduler, heap), entry) < 0)) Py_CLEAR(entry);
    return none_after(entry);
}

/* --- receiving ----------------------------------------------------------------------------------------------------- */

/* Return whether no fault delays an item on its way from the link to the reader of the socket. */
static int is_clear(PyObject *connection, long long direction) {
    PyObject *links = FIELD(connection, Transport, links), *held = FIELD(connection, Transport, _held);
    PyObject *stuck = FIELD(connection, Connection, stuck);
    PyObject *route = PyTuple_GET_ITEM(FIELD(connection, Transport, routes), direction);
    return FIELD(connection, Transport, lost) == Py_False
        && is_tuple(held, 2) && is_list(PyTuple_GET_ITEM(held, direction), 0)
        && PyList_GET_SIZE(PyTuple_GET_ITEM(held, direction)) == 0
        && is_list(stuck, 2) && PyList_GET_ITEM(stuck, direction) == Py_None
        && lacks(FIELD(links, Links, cuts), route) && lacks(FIELD(links, Links, loss), route);
}

/* Return whether this incarnation of the node handles a message at once. */
static int is_reading(PyObject *node, PyObject *incarnation) {
    return IS(node, Node) && is_same_number(FIELD(node, Node, incarnation), incarnation)
        && FIELD(node, Node, waiting) == Py_None && FIELD(node, Node, paused) == Py_False;
}

FAST_PATH(Connection, deliver) {
    long long direction, correlation;
    if (count != 3 || keywords || !scheduler_of_item(self, args, Probes_receipts_offset, &direction)
        || !is_clear(self, direction) || !as_number(PyTuple_GET_ITEM(args[1], 0), &correlation) || correlation < MESSAGE)
        return IN_PYTHON(Connection, deliver);
    PyObject *id = PyTuple_GET_ITEM(args[1], 0), *message = PyTuple_GET_ITEM(args[1], 1);
    if (direction == TO_CLIENT) {
        if (!is_reading(FIELD(self, Transport, client), FIELD(self, Transport, client_incarnation)))
            return IN_PYTHON(Connection, deliver);
        return none_after(CALL_METHOD(deliver_response, self, id, message));
    }
    if (!is_reading(FIELD(self, Transport, server), FIELD(self, Transport, server_incarnation)))
        return IN_PYTHON(Connection, deliver);
    PyObject *reply = Reply_type->tp_alloc(Reply_type, 0);
    if (!reply) return NULL;
    FIELD(reply, Reply, connection) = Py_NewRef(self);
    FIELD(reply, Reply, correlation) = Py_NewRef(id);
    PyObject *result = CALL_METHOD(deliver, FIELD(self, Transport, server), message, reply);
    Py_DECREF(reply);
    return none_after(result);
}

FAST_PATH(Node, deliver) {
    long long correlation;
    if (count != 2 || keywords || !IS(args[1], Reply)) return IN_PYTHON(Node, deliver);
    PyObject *handlers = FIELD(self, Node, handlers), *connection = FIELD(args[1], Reply, connection);
    PyObject *handler = is_dict(handlers) ? PyDict_GetItem(handlers, (PyObject *)Py_TYPE(args[0])) : NULL;
    PyObject *id = FIELD(args[1], Reply, correlation);
    if (!handler || FIELD(self, Node, stalls) != Py_None || !IS(connection, Connection) || !as_number(id, &correlation)
        || !is_dict(FIELD(connection, Connection, unanswered)))
        return IN_PYTHON(Node, deliver);
    Py_INCREF(handler);
    int failed = correlation >= 0 && FIELD(connection, Transport, alive) == Py_True
        && PyDict_SetItem(FIELD(connection, Connection, unanswered), id, args[0]) < 0;
    PyObject *result = failed ? NULL : PyObject_Vectorcall(handler, args, 2, NULL);
    Py_DECREF(handler);
    return none_after(result);
}

#define CONTEXT_LIMIT 15

FAST_PATH(Connection, deliver_response) {
    PyObject *pending = FIELD(self, Connection, pending), *stream = FIELD(self, Connection, stream);
    long long correlation;
    if (count == 2 && !keywords && is_tuple(stream, 2) && as_number(args[0], &correlation) && correlation == MESSAGE) {
        Py_INCREF(stream);
        PyObject *result = PyObject_CallOneArg(PyTuple_GET_ITEM(stream, 0), args[1]);
        Py_DECREF(stream);
        return none_after(result);
    }
    PyObject *entry = count == 2 && !keywords && is_dict(pending) ? PyDict_GetItem(pending, args[0]) : NULL;
    PyObject *context = is_tuple(entry, 3) ? PyTuple_GET_ITEM(entry, 1) : NULL;
    if (!context || !PyTuple_CheckExact(context) || PyTuple_GET_SIZE(context) > CONTEXT_LIMIT
        || !is_list(PyTuple_GET_ITEM(entry, 2), ENTRY_SIZE))
        return IN_PYTHON(Connection, deliver_response);
    PyObject *result = NULL, *arguments[2 + CONTEXT_LIMIT] = {NULL, args[1]};
    size_t size = PyTuple_GET_SIZE(context);
    for (size_t i = 0; i < size; i++) arguments[2 + i] = PyTuple_GET_ITEM(context, i);
    Py_INCREF(entry);
    if (PyDict_DelItem(pending, args[0]) == 0
        && PyList_SetItem(PyTuple_GET_ITEM(entry, 2), CALLBACK, Py_NewRef(Py_None)) == 0)
        result = PyObject_Vectorcall(
            PyTuple_GET_ITEM(entry, 0), arguments + 1, (1 + size) | PY_VECTORCALL_ARGUMENTS_OFFSET, NULL);
    Py_DECREF(entry);
    return none_after(result);
}

/* --- the history and random numbers -------------------------------------------------------------------------------- */

enum { EVENT_INDEX, EVENT_TIME_US, EVENT_TYPE, EVENT_F, EVENT_PROCESS, EVENT_NODE, EVENT_KEY, EVENT_VALUE, EVENT_ERROR,
       EVENT_EPOCHS, EVENT_SIZE };

/* Put the arguments of `Node.observe` into the event. Return 0 if they are unusual, or -1 with an exception. */
static int fill_event(PyObject *event, PyObject *const *args, Py_ssize_t count, PyObject *keywords) {
    PyObject **fields = ((PyTupleObject *)event)->ob_item;
    fields[EVENT_F] = Py_NewRef(args[0]);
    for (Py_ssize_t i = 1; i < count; i++) fields[EVENT_KEY + i - 1] = Py_NewRef(args[i]);
    for (Py_ssize_t i = 0; keywords && i < PyTuple_GET_SIZE(keywords); i++) {
        PyObject *name = PyTuple_GET_ITEM(keywords, i), *value = args[count + i];
        int place = name == key_text ? EVENT_KEY : name == value_text ? EVENT_VALUE : name == error_text ? EVENT_ERROR : 0;
        /* Only interned names can be told apart by their address. The parameter `f` is the only one of one letter. */
        if (!PyUnicode_CHECK_INTERNED(name) || PyUnicode_GET_LENGTH(name) == 1 || (place && fields[place])) return 0;
        if (place) {
            fields[place] = Py_NewRef(value);
            continue;
        }
        if (!fields[EVENT_EPOCHS] && !(fields[EVENT_EPOCHS] = PyDict_New())) return -1;
        if (PyDict_SetItem(fields[EVENT_EPOCHS], name, value) < 0) return -1;
    }
    for (int place = 0; place < EVENT_SIZE; place++)
        if (!fields[place]) fields[place] = Py_NewRef(Py_None);
    return 1;
}

FAST_PATH(Node, observe) {
    PyObject *simulation = FIELD(self, Node, simulation), *scheduler = FIELD(self, Node, scheduler);
    PyObject *recorder = IS(simulation, Simulation) ? FIELD(simulation, Simulation, recorder) : NULL;
    PyObject *probes = IS(scheduler, Scheduler) ? FIELD(scheduler, Scheduler, probes) : NULL;
    if (count < 1 || count > 4 || !recorder || !Py_IS_TYPE(recorder, Recorder_type)
        || (probes != Py_None && !(IS(probes, Probes) && lacks(FIELD(probes, Probes, observations), args[0])))
        || !is_list(FIELD(recorder, Recorder, events), 0) || !is_list(FIELD(recorder, Recorder, _subscribers), 0)
        || !FIELD(scheduler, Scheduler, now_us) || !FIELD(self, Node, node_id))
        return IN_PYTHON(Node, observe);
    PyObject *event = Event_type->tp_alloc(Event_type, EVENT_SIZE), *result = NULL;
    if (!event) return NULL;
#if PY_VERSION_HEX >= 0x030E0000
    ((PyTupleObject *)event)->ob_hash = -1; /* not computed yet */
#endif
    PyObject *events = FIELD(recorder, Recorder, events), *index = PyLong_FromSsize_t(PyList_GET_SIZE(events));
    PyTuple_SET_ITEM(event, EVENT_INDEX, index);
    PyTuple_SET_ITEM(event, EVENT_TIME_US, Py_NewRef(FIELD(scheduler, Scheduler, now_us)));
    PyTuple_SET_ITEM(event, EVENT_TYPE, Py_NewRef(observe_text));
    PyTuple_SET_ITEM(event, EVENT_NODE, Py_NewRef(FIELD(self, Node, node_id)));
    int filled = index ? fill_event(event, args, count, keywords) : -1;
    if (filled == 0)
        result = IN_PYTHON(Node, observe);
    else if (filled > 0 && PyList_GET_SIZE(FIELD(recorder, Recorder, _subscribers)))
        result = CALL_METHOD(_add, recorder, event);
    else if (filled > 0 && PyList_Append(events, event) == 0)
        result = Py_NewRef(Py_None);
    Py_DECREF(event);
    return none_after(result);
}

FAST_PATH(Node, at_point) {
    PyObject *simulation = FIELD(self, Node, simulation);
    if (count == 1 && !keywords && IS(simulation, Simulation) && FIELD(simulation, Simulation, failpoint_hook) == Py_None)
        Py_RETURN_NONE;
    return IN_PYTHON(Node, at_point);
}

FAST_PATH(Stream, below) {
    long long bound, value;
    if (count != 1 || keywords || !as_number(args[0], &bound) || bound <= 0 || !FIELD(self, Stream, bits))
        return IN_PYTHON(Stream, below);
    long bits = 0;
    while (bound >> bits) bits++;
    PyObject *width = PyLong_FromLong(bits), *number = NULL;
    do Py_XSETREF(number, PyObject_CallOneArg(FIELD(self, Stream, bits), width));
    while (as_number(number, &value) ? value >= bound : 0);
    Py_DECREF(width);
    return number;
}

#endif

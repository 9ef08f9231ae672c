/* Access to the kernel's Python objects. Their classes have `__slots__`, so each field is at a fixed offset.
 *
 * An unset field is NULL. The `is_...` and `as_...` functions accept NULL and never raise: they return 0, and the
 * caller leaves the call to the Python method. They do the same for all values that the C code does not expect. */
#ifndef FENCEPOST_KERNEL_OBJECTS_H
#define FENCEPOST_KERNEL_OBJECTS_H

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#define CLASSES(X) \
    X(Connection) X(Event) X(Links) X(Network) X(Node) X(Probes) X(Recorder) X(Reply) X(Scheduler) X(Simulation) \
    X(Stream) X(Transport)

#define FIELDS(X) \
    X(Connection, correlation) X(Connection, on_idle_end) X(Connection, pending) X(Connection, stuck) \
    X(Connection, stream) X(Connection, unanswered) \
    X(Links, cuts) X(Links, extra_latency_us) X(Links, jitter_bits) X(Links, latency_us) X(Links, loss) \
    X(Links, scheduler) \
    X(Network, _connections) \
    X(Node, handlers) X(Node, incarnation) X(Node, network) X(Node, node_id) X(Node, paused) X(Node, scheduler) \
    X(Node, simulation) X(Node, stalls) X(Node, waiting) X(Node, backlog) \
    X(Probes, observations) X(Probes, receipts) X(Probes, sends) \
    X(Recorder, _subscribers) X(Recorder, events) \
    X(Reply, connection) X(Reply, correlation) \
    X(Scheduler, distant) X(Scheduler, events) X(Scheduler, heap) X(Scheduler, horizon_us) X(Scheduler, now_us) \
    X(Scheduler, probes) X(Scheduler, sequence) X(Scheduler, stopped) X(Scheduler, tracer) \
    X(Simulation, failpoint_hook) X(Simulation, recorder) \
    X(Stream, bits) \
    X(Transport, _held) X(Transport, _last_arrival_us) X(Transport, _random_bits) X(Transport, alive) \
    X(Transport, client) X(Transport, client_incarnation) X(Transport, links) X(Transport, lost) X(Transport, routes) \
    X(Transport, server) X(Transport, server_incarnation)

/* The methods that have a fast path. */
#define METHODS(X) \
    X(Connection, deliver) X(Connection, deliver_response) X(Connection, send) X(Network, request) X(Node, at_point) \
    X(Node, deliver) X(Node, observe) X(Node, request) X(Node, schedule) X(Reply, push) X(Reply, send) \
    X(Scheduler, _run_heap) X(Stream, below) X(Transport, transmit)

#define NAMES(X) X(_add) X(deliver) X(deliver_response) X(error) X(key) X(observe) X(on_idle_end) X(request) \
    X(time_out) X(transmit) X(value)

#define DECLARE_CLASS(class) static PyTypeObject *class##_type;
#define DECLARE_FIELD(class, field) static Py_ssize_t class##_##field##_offset;
#define DECLARE_METHOD(class, method) static PyObject *class##_##method##_in_python;
#define DECLARE_NAME(name) static PyObject *name##_text;
CLASSES(DECLARE_CLASS)
FIELDS(DECLARE_FIELD)
METHODS(DECLARE_METHOD)
NAMES(DECLARE_NAME)

/* A field of an instance of the class, as a borrowed reference. */
#define FIELD(object, class, field) (*(PyObject **)((char *)(object) + class##_##field##_offset))
#define IS(object, class) is_instance(object, class##_type)

/* As in ../scheduler.py, ../transport.py and ../connection.py. */
enum { TIME_US, SEQUENCE, CALLBACK, ARGS, NODE, INCARNATION, ENTRY_SIZE };
enum { TO_SERVER, TO_CLIENT };
enum { MESSAGE = -1 };

/* The sum of a few numbers below this limit cannot overflow. */
#define NUMBER_LIMIT (1LL << 60)

static inline int is_instance(PyObject *object, PyTypeObject *type) {
    return object && PyObject_TypeCheck(object, type);
}

static inline int is_dict(PyObject *object) { return object && PyDict_CheckExact(object); }

static inline int is_list(PyObject *object, Py_ssize_t least) {
    return object && PyList_CheckExact(object) && PyList_GET_SIZE(object) >= least;
}

static inline int is_tuple(PyObject *object, Py_ssize_t size) {
    return object && PyTuple_CheckExact(object) && PyTuple_GET_SIZE(object) == size;
}

static inline int as_number(PyObject *object, long long *number) {
    int overflow;
    if (!object || !PyLong_CheckExact(object)) return 0;
    *number = PyLong_AsLongLongAndOverflow(object, &overflow);
    return !overflow && -NUMBER_LIMIT < *number && *number < NUMBER_LIMIT;
}

static inline int as_direction(PyObject *object, long long *direction) {
    return as_number(object, direction) && (*direction == TO_SERVER || *direction == TO_CLIENT);
}

static inline int is_same_number(PyObject *one, PyObject *other) {
    long long first, second;
    return (one && one == other) || (as_number(one, &first) && as_number(other, &second) && first == second);
}

/* Store a new number in a field or a list item. Return -1 if memory runs out. */
static inline int set_number(PyObject **place, long long number) {
    PyObject *object = PyLong_FromLongLong(number);
    if (!object) return -1;
    Py_XSETREF(*place, object);
    return 0;
}

static inline PyObject *tuple_of(PyObject *const *items, Py_ssize_t count) {
    PyObject *tuple = PyTuple_New(count);
    for (Py_ssize_t i = 0; tuple && i < count; i++) PyTuple_SET_ITEM(tuple, i, Py_NewRef(items[i]));
    return tuple;
}

/* Call the method `name` of the first of the objects, which stay alive during the call. */
static inline PyObject *call_method(PyObject *name, PyObject **objects, size_t count) {
    for (size_t i = 0; i < count; i++) Py_INCREF(objects[i]);
    PyObject *result = PyObject_VectorcallMethod(name, objects, count, NULL);
    for (size_t i = 0; i < count; i++) Py_DECREF(objects[i]);
    return result;
}
#define CALL_METHOD(name, ...) \
    call_method(name##_text, (PyObject *[]){__VA_ARGS__}, sizeof((PyObject *[]){__VA_ARGS__}) / sizeof(PyObject *))

/* Return None for the result of a call that succeeded. */
static inline PyObject *none_after(PyObject *result) {
    if (!result) return NULL;
    Py_DECREF(result);
    Py_RETURN_NONE;
}

#endif

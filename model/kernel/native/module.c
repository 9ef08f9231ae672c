/* The Python interface of the fast paths, `_fast_paths`. Only ../fast_paths.py uses it. */
#include "methods.h"

#include <structmember.h>

#define INTERFACE 2 /* as in ../fast_paths.py */

static PyTypeObject *find_class(PyObject *classes, const char *name) {
    PyObject *type = PyMapping_GetItemString(classes, name);
    if (!type || PyType_Check(type)) return (PyTypeObject *)type;
    Py_DECREF(type);
    return (PyTypeObject *)PyErr_Format(PyExc_TypeError, "%s is not a class", name);
}

static Py_ssize_t find_offset(PyTypeObject *type, const char *name) {
    PyObject *member = PyDict_GetItemString(type->tp_dict, name);
    if (member && Py_IS_TYPE(member, &PyMemberDescr_Type)) return ((PyMemberDescrObject *)member)->d_member->offset;
    PyErr_Format(PyExc_TypeError, "%s has no slot %s", type->tp_name, name);
    return -1;
}

/* Append (class, name, fast path, what it replaces) to the list, and return the last. It takes over `fast_path`. */
static PyObject *add_row(PyObject *list, PyTypeObject *type, const char *name, PyObject *fast_path) {
    PyObject *replaced = fast_path ? PyObject_GetAttrString((PyObject *)type, name) : NULL;
    PyObject *row = replaced ? Py_BuildValue("OsOO", type, name, fast_path, replaced) : NULL;
    if (!row || PyList_Append(list, row) < 0) Py_CLEAR(replaced);
    Py_XDECREF(fast_path);
    Py_XDECREF(row);
    return replaced;
}

/* Offer the items of an event as slots, as `os.stat_result` does. Python reads those several times as fast as the
 * fields of a named tuple, and the checkers read about 30 for each event. */
static int add_event_fields(PyObject *list) {
    static const char *const names[EVENT_SIZE] = {
        "index", "time_us", "type", "f", "process", "node", "key", "value", "error", "epochs"};
    static PyMemberDef members[EVENT_SIZE];
    for (int place = 0; place < EVENT_SIZE; place++) {
        Py_ssize_t offset = offsetof(PyTupleObject, ob_item) + place * sizeof(PyObject *);
        members[place] = (PyMemberDef){names[place], T_OBJECT_EX, offset, READONLY, NULL};
        PyObject *replaced = add_row(list, Event_type, names[place], PyDescr_NewMember(Event_type, &members[place]));
        if (!replaced) return -1;
        Py_DECREF(replaced);
    }
    return 0;
}

static PyObject *methods_for(PyObject *module, PyObject *classes) {
    PyObject *list = PyList_New(0);
    if (!list) return NULL;
#define FIND_NAME(name) if (!(name##_text = PyUnicode_InternFromString(#name))) goto failed;
#define FIND_CLASS(class) if (!(class##_type = find_class(classes, #class))) goto failed;
#define FIND_FIELD(class, field) if ((class##_##field##_offset = find_offset(class##_type, #field)) < 0) goto failed;
#define ADD_METHOD(class, method) { \
        static PyMethodDef definition = {#method, (PyCFunction)(void (*)(void))class##_##method, \
                                         METH_FASTCALL | METH_KEYWORDS, NULL}; \
        PyObject *fast_path = PyDescr_NewMethod(class##_type, &definition); \
        if (!(class##_##method##_in_python = add_row(list, class##_type, #method, fast_path))) goto failed; }
    NAMES(FIND_NAME)
    CLASSES(FIND_CLASS)
    FIELDS(FIND_FIELD)
    METHODS(ADD_METHOD)
    if (add_event_fields(list) == 0) return list;
failed:
    Py_DECREF(list);
    return NULL;
}

static PyMethodDef functions[] = {
    {"methods_for", methods_for, METH_O,
     "Take the kernel's classes by name, once. Return (class, name, fast path, what it replaces) for each fast path."},
    {NULL, NULL, 0, NULL}};

static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "_fast_paths", .m_size = -1, .m_methods = functions};

PyMODINIT_FUNC PyInit__fast_paths(void) {
    PyObject *module = PyModule_Create(&definition);
    if (module && PyModule_AddIntConstant(module, "INTERFACE", INTERFACE) < 0) Py_CLEAR(module);
    return module;
}

/* The extension `_reader`, which ../compiled.py loads. */

#include "reader.h"

enum { INTERFACE = 4 };

PyObject *type_strings[EVENT_TYPES];

PyObject *named_tuple(PyObject *type, PyObject **items, int count) {
    bool is_whole = true;
    for (int at = 0; at < count; at++) is_whole &= items[at] != nullptr;
    PyObject *tuple = is_whole ? PyType_GenericAlloc((PyTypeObject *)type, count) : nullptr;
    if (tuple) ((PyTupleObject *)tuple)->ob_hash = -1;
    for (int at = 0; at < count; at++) {
        if (tuple) PyTuple_SET_ITEM(tuple, at, items[at]);
        else Py_XDECREF(items[at]);
    }
    return tuple;
}

int as_tuple_type(PyObject *given, void *type) {
    *(PyObject **)type = given;
    if (PyType_Check(given) && PyType_IsSubtype((PyTypeObject *)given, &PyTuple_Type)) return 1;
    PyErr_SetString(PyExc_TypeError, "a NamedTuple is expected");
    return 0;
}

bool append_new(PyObject *list, PyObject *item) {
    bool is_added = item && !PyList_Append(list, item);
    Py_XDECREF(item);
    return is_added;
}

static PyMethodDef functions[] = {
    {"may_be_free", may_be_free, METH_O, nullptr},
    {"apply_templates", apply_templates, METH_VARARGS, nullptr},
    {nullptr, nullptr, 0, nullptr},
};

static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "_reader", .m_size = -1, .m_methods = functions};

PyMODINIT_FUNC PyInit__reader(void) {
    for (int type = 0; type < EVENT_TYPES; type++)
        if (!(type_strings[type] = PyUnicode_InternFromString(TYPE_NAMES[type]))) return nullptr;
    PyObject *module = PyModule_Create(&definition);
    if (module && (PyModule_AddType(module, &scanner_type) || PyModule_AddType(module, &table_type) ||
                   PyModule_AddIntMacro(module, INTERFACE)))
        Py_CLEAR(module);
    return module;
}

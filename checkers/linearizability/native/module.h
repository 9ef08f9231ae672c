/* The state of the Python module. See module.c. */
#ifndef FENCEPOST_MODULE_H
#define FENCEPOST_MODULE_H

#include <Python.h>

typedef struct {
    PyTypeObject *part_type, *search_type;
    PyObject *columns, *inconsistent, *refuse_hint, *added, *same, *refused, *entry, *failure_point, *progress;
} ModuleState;

#endif

/* What the files of the extension `_reader` share. */

#include "tokens.h"

/* The further fields of `HistoryOp`. */
enum { EXTRA = NAMED_FIELDS, LINE, EVENT_FIELDS };

extern PyTypeObject scanner_type, table_type;
/* TYPE_NAMES as strings. */
extern PyObject *type_strings[EVENT_TYPES];

/* Returns an instance of a NamedTuple. It takes over the references to the items, each of which may be nullptr after an
 * error. */
PyObject *named_tuple(PyObject *type, PyObject **items, int count);
/* A converter for PyArg_ParseTuple that accepts a subclass of tuple. */
int as_tuple_type(PyObject *given, void *type);
/* Appends a new reference, which may be nullptr after an error. Returns whether that succeeded. */
bool append_new(PyObject *list, PyObject *item);

/* The module's functions, in templates.c. */
PyObject *may_be_free(PyObject *module, PyObject *value);
PyObject *apply_templates(PyObject *module, PyObject *arguments);

enum { OUTLINES = 256 };
typedef struct Scanner Scanner;

/* The events that templates make of consecutive lines, with the next line's number and the next event's index.
 * recent: the template that last fitted each outline of a line. */
typedef struct {
    PyObject *templates, *event_type, *events, *oks, *recent[OUTLINES];
    Py_ssize_t line, position;
} Batch;

/* Adds the events of a line that the scanner has split into tokens. Returns false if no template fits, or on an error. */
bool add_by_template(Batch *batch, Scanner *scanner, const Token *line);

/* Returns the value of a field of a map, or nullptr. */
PyObject *scanned_value(Scanner *scanner, const Token *token);

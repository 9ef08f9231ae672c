/* Splits an ordinary line of EDN or JSON Lines into tokens, without making Python objects.
 *
 * An *ordinary* line is one map and its newline. ../formats/edn.py and ../formats/json_values.py define the notations,
 * and read or refuse every other line, so nothing here has a message. The kernel for isolation levels includes this
 * file too. */

#include <Python.h>
#include <stdint.h>
#include <string.h>

/* A TEXT is a string of printable ASCII that needs no decoding. Python decodes or refuses an OTHER_ATOM. */
typedef enum { NIL_ATOM, INTEGER, TEXT, KEYWORD, OTHER_ATOM, LIST, SET, MAP } TokenKind;

/* The tokens of a collection's items follow its own.
 * span: how many tokens the value has, with those inside it.
 * number: the value of an INTEGER, or the count of a collection's items. A map has two for each entry. */
typedef struct {
    const char *start, *end;
    int64_t number;
    int32_t span;
    TokenKind kind;
} Token;

/* kinds: one bit for each kind that occurs inside the line's map. */
typedef struct {
    Token *tokens;
    int32_t count, room;
    unsigned kinds;
    bool is_edn;
} Line;

enum { MOST_LINE_BYTES = 1 << 20, MOST_LEVELS = 32, MOST_INTEGER_DIGITS = 19 };
/* Jepsen's fields, in the order of `HistoryOp`. */
enum { INDEX, TIME, TYPE, PROCESS, F, KEY, VALUE, ERROR, NAMED_FIELDS };
/* The types of events. The first three are the outcomes of an operation. */
enum { OK, INFO, FAIL, INVOKE, EVENT_TYPES };
static const char *const FIELD_NAMES[] = {"index", "time", "type", "process", "f", "key", "value", "error", nullptr};
static const char *const TYPE_NAMES[] = {"ok", "info", "fail", "invoke", nullptr};

static inline bool is_in_atom(char letter) {
    switch (letter) {
    case ',': case '"': case '(': case ')': case '[': case ']': case '{': case '}': case ';': case '\\': return false;
    default: return letter > ' ' && letter <= '~';
    }
}

static inline const char *after_blanks(const char *at, bool is_edn) {
    while (*at == ' ' || (is_edn && (*at == ',' || *at == '\t'))) at++;
    return at;
}

/* Each `scan_` function returns the position after a value, or nullptr. None passes the newline. */
static inline const char *scan_string(const char *at, Token *token, bool is_edn) {
    /* In JSON, a colon begins an encoded keyword. */
    token->kind = *++at == ':' && !is_edn ? OTHER_ATOM : TEXT;
    for (; *at != '"'; at++) {
        if (*at >= ' ' && *at <= '~' && *at != '\\') continue;
        token->kind = OTHER_ATOM;
        if (*at == '\\') at++;
        if (*at == '\n') return nullptr;
    }
    return at + 1;
}

static inline const char *scan_atom(const char *start, Token *token, bool is_edn) {
    const char *digits = *start == '-' ? start + 1 : start, *at = digits;
    uint64_t amount = 0;
    while (*at >= '0' && *at <= '9') amount = 10 * amount + (uint64_t)(*at++ - '0');
    bool fits = at > digits && at - digits <= MOST_INTEGER_DIGITS && amount < INT64_MAX;
    if (fits && !is_in_atom(*at) && (*digits != '0' || at == digits + 1)) {
        token->kind = INTEGER;
        token->number = digits == start ? (int64_t)amount : -(int64_t)amount;
        return at;
    }
    while (is_in_atom(*at)) at++;
    if (at == start || *start == '#') return nullptr;
    bool is_nil = is_edn ? at - start == 3 && !memcmp(start, "nil", 3) : at - start == 4 && !memcmp(start, "null", 4);
    token->kind = is_nil ? NIL_ATOM : is_edn && *start == ':' && at - start > 1 ? KEYWORD : OTHER_ATOM;
    return at;
}

/* Scans the collection that opens at `at`, with all that is inside it. */
static const char *scan_collection(Line *line, const char *at, Token *collection, int level) {
    const bool is_edn = line->is_edn;
    const TokenKind kind = *at == '{' ? MAP : *at == '#' ? SET : LIST;
    const char closing = *at == '[' ? ']' : *at == '(' ? ')' : '}';
    int64_t items = 0;
    if (level > MOST_LEVELS) return nullptr;
    for (at = after_blanks(at + (kind == SET ? 2 : 1), is_edn); *at != closing; items++) {
        if (!is_edn) {
            if (items && *at++ != (kind == MAP && items % 2 ? ':' : ',')) return nullptr;
            at = after_blanks(at, false);
            if (kind == MAP && items % 2 == 0 && *at != '"') return nullptr;
        }
        Token *item = &line->tokens[line->count++];
        item->start = at;
        item->span = 1;
        if (*at == '"') at = scan_string(at, item, is_edn);
        else if (*at == '[' || *at == '{' || (is_edn && (*at == '(' || (*at == '#' && at[1] == '{'))))
            at = scan_collection(line, at, item, level + 1);
        else at = scan_atom(at, item, is_edn);
        if (!at) return nullptr;
        item->end = at;
        line->kinds |= 1u << item->kind;
        at = after_blanks(at, is_edn);
    }
    collection->kind = kind;
    collection->number = items;
    collection->span = (int32_t)(line->tokens + line->count - collection);
    return kind == MAP && items % 2 ? nullptr : at + 1;
}

/* Scans the line at `at`, whose map becomes the first token. Returns the start of the next line, or nullptr if this one
 * is not ordinary or there is no memory. The owner frees `line->tokens` with PyMem_Free. */
static inline const char *scan_line(Line *line, const char *at, const char *end) {
    const char *newline = memchr(at, '\n', (size_t)(end - at));
    if (!newline || newline - at > MOST_LINE_BYTES) return nullptr;
    /* Each token has a byte of its own, except for one that fails. */
    if (line->room <= newline - at) {
        int32_t room = 2 * (int32_t)(newline - at + 1);
        Token *tokens = PyMem_Realloc(line->tokens, (size_t)room * sizeof *tokens);
        if (!tokens) return nullptr;
        line->tokens = tokens;
        line->room = room;
    }
    at = after_blanks(at, line->is_edn);
    if (line->is_edn && *at == '#' && at[1] >= 'a' && at[1] <= 'z') { /* as in #jepsen.history.Op{...} */
        while (is_in_atom(*at)) at++;
        at = after_blanks(at, true);
    }
    line->count = 1;
    line->kinds = 0;
    if (*at != '{' || !(at = scan_collection(line, at, line->tokens, 1))) return nullptr;
    at = after_blanks(at, line->is_edn);
    return (*at == '\r' ? at + 1 : at) == newline ? newline + 1 : nullptr;
}

static inline bool is_name(const Token *token) { return token && (token->kind == TEXT || token->kind == KEYWORD); }

/* The length of a TEXT or a KEYWORD, whose letters begin at `start + 1`. */
static inline Py_ssize_t name_length(const Token *token) {
    return token->end - token->start - (token->kind == TEXT ? 2 : 1);
}

static inline bool is_named(const Token *token, const char *name) {
    if (!is_name(token)) return false;
    Py_ssize_t same = 0, length = name_length(token);
    while (same < length && token->start[1 + same] == name[same]) same++;
    return same == length && !name[same];
}

/* Returns the number of the name that the token is, or -1. */
static inline int number_among(const char *const *names, const Token *token) {
    for (int number = 0; is_name(token) && names[number]; number++)
        if (token->start[1] == names[number][0] && is_named(token, names[number])) return number;
    return -1;
}

#define EACH_ITEM(item, list) for (const Token *item = (list) + 1; item < (list) + (list)->span; item += item->span)
#define EACH_ENTRY(key, map) \
    for (const Token *key = (map) + 1; key < (map) + (map)->span; key += key->span, key += key->span)

/* Finds the value of each of Jepsen's fields, or nullptr. Returns the count of other fields, or -1 if one of Jepsen's
 * occurs twice, a key is no plain name, or the index or the time is no integer. */
static inline int find_fields(const Line *line, const Token *fields[NAMED_FIELDS]) {
    int others = 0;
    for (int field = 0; field < NAMED_FIELDS; field++) fields[field] = nullptr;
    EACH_ENTRY(name, line->tokens) {
        if (name->kind != (line->is_edn ? KEYWORD : TEXT)) return -1;
        int field = number_among(FIELD_NAMES, name);
        if (field < 0) others++;
        else if (fields[field] || (field <= TIME && name[1].kind != INTEGER)) return -1;
        else fields[field] = name + 1;
    }
    return others;
}

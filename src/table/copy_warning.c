#include "table/copy_warning.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* Ledgers and alerts have them: never change one. */
const char *const COPY_WARNING_NAMES[COPY_WARNING_KINDS] = {
    [COPY_DRIFT] = "drift",
    [COPY_ERASED_VALUE] = "erased-value",
    [COPY_UNKNOWN_OLD_KEY] = "unknown-old-key",
    [COPY_ZERO_KEY] = "zero-key",
    [COPY_UPDATE_WITHOUT_ROW] = "update-without-row",
    [COPY_REPEATED_KEY_CHANGE] = "repeated-key-change",
    [COPY_REPEATED_EVENTS] = "repeated-events",
    [COPY_EXPIRED_RETRY] = "expired-retry",
    [COPY_UNKNOWN_ENVELOPE] = "unknown-envelope",
    [COPY_WRONG_KEY] = "wrong-key",
    [COPY_NARROW_COLUMN] = "narrow-column",
    [COPY_GUESSED_TYPE] = "guessed-type",
    [COPY_AMBIGUOUS_VALUE] = "ambiguous-value",
    [COPY_NAME_CLASH] = "name-clash",
};

void copy_warnings_deinit(struct copy_warnings *warnings)
{
    for (size_t i = 0; i < warnings->count; i++) {
        free(warnings->items[i].text);
    }
    free(warnings->items);
    *warnings = (struct copy_warnings){0};
}

void copy_warning_add(struct copy_warnings *warnings, enum copy_warning_kind kind,
                      const char *format, ...)
{
    char text[ERR_TEXT_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    log_warning("%s", text);
    warnings->items = mem_grow(warnings->items, warnings->count + 1, sizeof(*warnings->items));
    warnings->items[warnings->count++] =
        (struct copy_warning){.kind = kind, .text = mem_text(text)};
}

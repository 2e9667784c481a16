#include "base/text.h"

#include "base/mem.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { MIB = 1 << 20, FIRST_ROOM = 4096 };

static const char UNKNOWN[] = "\xef\xbf\xbd"; /* U+FFFD */

size_t text_letter_size(unsigned char first)
{
    if (first < 0x80) {
        return 1;
    }
    if (first < 0xC0) {
        return 0;
    }
    if (first < 0xE0) {
        return 2;
    }
    return first < 0xF0 ? 3 : 4;
}

/* The size of the letter at `text`, and its number in Unicode; 0 = the bytes are none. */
static size_t text_letter(const char *text, size_t size, uint32_t *letter_out)
{
    static const uint32_t LEAST[] = {0, 0, 0x80, 0x800, 0x10000};
    const unsigned char *bytes = (const unsigned char *)text;
    size_t length = text_letter_size(bytes[0]);
    uint32_t letter;

    if (length == 0 || length > size || bytes[0] >= 0xF8) {
        return 0;
    }
    letter = length == 1 ? bytes[0] : bytes[0] & (0x7Fu >> length);
    for (size_t i = 1; i < length; i++) {
        if ((bytes[i] & 0xC0) != 0x80) {
            return 0;
        }
        letter = letter << 6 | (bytes[i] & 0x3F);
    }
    if (letter < LEAST[length] || letter > 0x10FFFF || (letter >= 0xD800 && letter <= 0xDFFF)) {
        return 0;
    }
    *letter_out = letter;
    return length;
}

size_t text_valid(const char *text, size_t size)
{
    size_t at = 0;
    size_t length = 1;
    uint32_t letter;

    while (at < size && length > 0) {
        length = text_letter(text + at, size - at, &letter);
        at += length;
    }
    return at;
}

/* ---- blanks ---- */

static const struct {
    uint32_t first, last;
    const char *name;
} HIDDEN[] = {
    {0xA0, 0xA0, "a non-breaking space"},     {0xAD, 0xAD, "a soft hyphen"},
    {0x2000, 0x200A, "an unusual space"},     {0x200B, 0x200F, "an invisible letter"},
    {0x2028, 0x2029, "an unusual line end"},  {0x202A, 0x202E, "an invisible letter"},
    {0x202F, 0x202F, "a non-breaking space"}, {0x205F, 0x205F, "an unusual space"},
    {0x2060, 0x2064, "an invisible letter"},  {0x3000, 0x3000, "an unusual space"},
    {0xFEFF, 0xFEFF, "a byte order mark"},
};

static const char *name_hidden(uint32_t letter)
{
    for (size_t i = 0; i < sizeof(HIDDEN) / sizeof(HIDDEN[0]); i++) {
        if (letter >= HIDDEN[i].first && letter <= HIDDEN[i].last) {
            return HIDDEN[i].name;
        }
    }
    return NULL;
}

const char *text_hidden(const char *text, size_t size)
{
    const char *name = NULL;

    for (size_t at = 0; at < size && name == NULL;) {
        uint32_t letter = 0;
        size_t length = text_letter(text + at, size - at, &letter);

        name = name_hidden(letter);
        at += length > 0 ? length : 1;
    }
    return name;
}

void text_trim(const char **begin, const char **end)
{
    const char *last = *begin; /* behind what isn't blank */
    bool begun = false;

    for (const char *at = *begin; at < *end;) {
        uint32_t letter = 0;
        size_t length = text_letter(at, (size_t)(*end - at), &letter);
        bool blank = isspace((unsigned char)*at) || name_hidden(letter) != NULL;

        if (!blank && !begun) {
            *begin = at;
            begun = true;
        }
        at += length > 0 ? length : 1;
        last = blank ? last : at;
    }
    *end = begun ? last : *begin;
}

char *text_trimmed(const char *text)
{
    const char *end = text + strlen(text);

    text_trim(&text, &end);
    return mem_print("%.*s", (int)(end - text), text);
}

/* ---- files ---- */

size_t text_mark(const char *text, size_t size)
{
    static const char MARK[] = "\xef\xbb\xbf";

    return size >= strlen(MARK) && memcmp(text, MARK, strlen(MARK)) == 0 ? strlen(MARK) : 0;
}

bool text_is_database(const char *text, size_t size)
{
    static const char HEAD[TEXT_DATABASE_HEAD] = "SQLite format 3"; /* and a zero byte */

    return (size > 0 && *text == '\0') ||
           (size >= sizeof(HEAD) && memcmp(text, HEAD, sizeof(HEAD)) == 0);
}

/* With its mark, or without one and with two first letters that ASCII has, too. */
static bool is_utf16(const char *text, size_t size)
{
    return size >= 2 &&
           (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0 ||
            (size >= 4 && (text[0] == '\0') != (text[1] == '\0') &&
             (text[0] == '\0') == (text[2] == '\0') && (text[1] == '\0') == (text[3] == '\0')));
}

const char *text_fault(const char *text, size_t size, size_t *at_out)
{
    const char *zero = memchr(text, '\0', size);

    *at_out = 0;
    if (is_utf16(text, size)) {
        return "this is saved as UTF-16: save it as UTF-8";
    }
    if (zero == NULL) {
        return NULL;
    }
    if (zero > text && text_is_database(text, size)) {
        return "this is an SQLite database, not a text file such as the job's settings; "
               "oncesink-recover "
               "status shows what is in a ledger";
    }
    *at_out = (size_t)(zero - text);
    return "a zero byte: this isn't a text file";
}

static bool text_refuse(const char *name, const char *text, size_t at, const char *fault,
                        struct err *err)
{
    int line = 1;

    for (size_t i = 0; i < at; i++) {
        line += text[i] == '\n';
    }
    return err_set(err, ERR_SETTINGS, 0, "%s:%d: %s", name, line, fault);
}

/* Some programs on a Mac end lines with a carriage return alone. A comment would never end. */
static void mend_line_ends(char *text)
{
    if (strchr(text, '\n') != NULL) {
        return;
    }
    for (char *end = text; (end = strchr(end, '\r')) != NULL;) {
        *end = '\n';
    }
}

bool text_read(FILE *file, const char *name, size_t mib_max, char **text_out, size_t *size_out,
               struct err *err)
{
    char *text = NULL;
    size_t size = 0;
    size_t room = FIRST_ROOM;
    size_t mark;
    size_t at;
    const char *fault;
    bool good;

    do {
        room = size == room ? 2 * room : room;
        text = mem_grow(text, room + 1, 1);
        size += fread(text + size, 1, room - size, file);
    } while (size == room && size <= mib_max * MIB);
    text[size] = '\0';
    fault = text_fault(text, size, &at);
    if (ferror(file) != 0) {
        good = err_set(err, ERR_SETTINGS, errno, "can't read '%s': %s", name, strerror(errno));
    } else if (size > mib_max * MIB) {
        good = err_set(err, ERR_SETTINGS, 0, "'%s' is larger than %zu MiB", name, mib_max);
    } else {
        good = fault == NULL || text_refuse(name, text, at, fault, err);
    }
    if (!good) {
        free(text);
        return false;
    }
    mend_line_ends(text);
    mark = text_mark(text, size);
    memmove(text, text + mark, size - mark + 1);
    *text_out = text;
    *size_out = size - mark;
    return true;
}

/* ---- for people ---- */

static bool is_control(uint32_t letter)
{
    return letter < 0x20 || (letter >= 0x7F && letter < 0xA0);
}

/* What stands for the letter at *at, which moves behind it. `made` has room for it. */
static const char *show_letter(const char **at, const char *end, char made[5], size_t *size_out)
{
    const char *letter = *at;
    uint32_t number = 0;
    size_t length = text_letter(letter, (size_t)(end - letter), &number);

    *at += length > 0 ? length : 1;
    *size_out = length;
    if (length > 0 && !is_control(number)) {
        return letter;
    }
    if (length == 1 && isspace((unsigned char)*letter)) {
        return " ";
    }
    if (length == 1 && number < 0x20) {
        *size_out = (size_t)snprintf(made, 5, "\\x%02x", (unsigned)number);
        return made;
    }
    *size_out = strlen(UNKNOWN);
    return UNKNOWN;
}

/* So many bytes at its beginning can stay as they are. */
static size_t clean_part(const char *text, size_t size)
{
    size_t at = 0;
    uint32_t letter = 0;
    size_t length;

    while (at < size && (length = text_letter(text + at, size - at, &letter)) > 0 &&
           !is_control(letter)) {
        at += length;
    }
    return at;
}

static void clean_letters(char *text, size_t room)
{
    size_t size = (size_t)err_fit(text, room - 1);
    size_t used = clean_part(text, size);
    char *rest;
    const char *end;

    text[size] = '\0';
    if (used == size) {
        return;
    }
    rest = mem_text(text + used);
    end = rest + (size - used);
    for (const char *at = rest; at < end;) {
        char made[5];
        size_t length;
        const char *shown = show_letter(&at, end, made, &length);

        if (used + length >= room) {
            break;
        }
        memcpy(text + used, shown, length);
        used += length;
    }
    text[used] = '\0';
    free(rest);
}

/* Where the last command begins, if the text ends inside it; else NULL. The sentence goes on behind
 * a command with a sign and a blank, outside of quotes. */
static char *find_open_command(char *text)
{
    static const char *const BEGINS[] = {" env -C ", " oncesink-recover ", " oncesinkd ", ".sh --",
                                         " sqlite3 "};
    char *command = NULL;
    bool is_quoted = false;

    for (char *at = text; *at != '\0'; at++) {
        if (command == NULL) {
            for (size_t i = 0; i < sizeof(BEGINS) / sizeof(BEGINS[0]); i++) {
                command = strncmp(at, BEGINS[i], strlen(BEGINS[i])) == 0 ? at : command;
            }
        } else if (*at == '\'' && (is_quoted || at[-1] != '\\')) {
            is_quoted = !is_quoted;
        } else if (!is_quoted && strchr(".,;", *at) != NULL && at[1] == ' ') {
            command = NULL;
        }
    }
    return command;
}

void text_clean(char *text, size_t room)
{
    bool is_full = strnlen(text, room) + 1 >= room;
    char *command;

    clean_letters(text, room);
    is_full = is_full || strlen(text) + TEXT_CLEAN_GROWTH >= room;
    command = is_full ? find_open_command(text) : NULL;
    if (command != NULL) {
        memcpy(command, " ...", sizeof(" ...")); /* shorter than each beginning */
    }
}

/* Every other character of ASCII means something to some shell. */
static bool is_plain_for_shells(const char *text)
{
    static const char PLAIN[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
                                "%+,-./:=@_";

    for (const char *at = text; *at != '\0'; at++) {
        if ((unsigned char)*at < 0x80 && strchr(PLAIN, *at) == NULL) {
            return false;
        }
    }
    return *text != '\0';
}

char *text_shell_word(const char *text)
{
    static const char QUOTE[] = "'\\''"; /* ends the quotes, and begins them again */
    char *word;
    char *to;

    if (is_plain_for_shells(text)) {
        return mem_text(text);
    }
    word = mem_zero(strlen(text) * strlen(QUOTE) + sizeof("''"));
    to = word;
    *to++ = '\'';
    for (const char *at = text; *at != '\0'; at++) {
        if (*at == '\'') {
            memcpy(to, QUOTE, strlen(QUOTE));
            to += strlen(QUOTE);
        } else {
            *to++ = *at;
        }
    }
    *to = '\'';
    return word;
}

const char *text_number(int64_t number, char text[NUMBER_SIZE])
{
    char digits[NUMBER_SIZE];
    int count = snprintf(digits, sizeof(digits), "%" PRId64, number);
    char *to = text;

    for (int i = 0; i < count; i++) {
        if (i > 0 && (count - i) % 3 == 0) {
            *to++ = ',';
        }
        *to++ = digits[i];
    }
    *to = '\0';
    return text;
}

const char *text_shown(const char *text, char shown[TEXT_SHOWN_SIZE])
{
    size_t used = (size_t)err_fit(text, TEXT_SHOWN_SIZE - 4);

    for (size_t i = 0; i < used; i++) {
        shown[i] = (char)(iscntrl((unsigned char)text[i]) ? '?' : text[i]);
    }
    if (text[used] != '\0') {
        memcpy(shown + used, "...", 3);
        used += 3;
    }
    shown[used] = '\0';
    return shown;
}

int text_compare(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

bool text_is_hex(const char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (!((text[i] >= '0' && text[i] <= '9') || (text[i] >= 'a' && text[i] <= 'f'))) {
            return false;
        }
    }
    return true;
}

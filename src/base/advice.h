/* The commands of our own programs that messages advise. Users paste them, so each one names the
 * very job of this process: a command that forgets a --set may empty another job's table. No other
 * file spells such a command; tools/check_boundaries sees to that. */
#ifndef ADVICE_H
#define ADVICE_H

enum { ADVICE_SIZE = 1024 };

struct advice {
    char text[ADVICE_SIZE];
};

/* Says which job this process is about. `flags`: quoted words that stand in place of a `file`
 * that is NULL. `options`: each " --set NAME=VALUE", quoted for the shell;
 * NULL = none. `needs_folder`: the working directory matters, too. Main thread, before any other
 * one gives advice. Until then the job is called FILE. */
void advice_set_job(const char *file, const char *flags, const char *options, bool needs_folder);

/* The same for a job of which only the ledger is known. */
void advice_set_ledger(const char *path);

/* The whole command, quoted for the shell. The format gives words with one blank between them: a
 * command of oncesink-recover and its options, or only options, which are oncesinkd's then.
 *
 *     log_warning("… To read it again: %s", advice_command("forget --input %s", topic).text);
 *
 * Such a text lives until the end of its statement. Where the job's part is too long, words stand
 * in its place that no shell runs. Any thread. */
struct advice advice_command(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* The end of a message about a batch in doubt of which nothing tells, and its two values. */
#define ADVICE_RESOLVE                                                                             \
    "To send it again, which may duplicate records: %s; to treat it as delivered, which may lose " \
    "them: %s"
#define ADVICE_RESOLVE_COMMANDS                                                                    \
    advice_command("resolve --assume missing").text,                                               \
        advice_command("resolve --assume delivered").text

/* For commands of other programs: the path from the root on, quoted. The caller frees it. */
char *advice_path(const char *path);

/* The same for all files of a ledger, and no others: PATH* may match another job's ledger. */
char *advice_ledger_files(const char *path);

/* Goes before the advice for a job that has run with another ledger. If the ledger's path is
 * relative, the likely cause is the working directory; else the text is empty. */
struct advice advice_wrong_folder(const char *ledger_path);

#endif

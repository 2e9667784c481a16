#include "config/config_flags.h"

#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"
#include "config/config_table.h"

#include <stdlib.h>
#include <string.h>

const char *config_flags_lack(const struct config_flags *flags)
{
    if (flags->brokers == NULL && flags->topics == NULL && flags->table == NULL) {
        return "which job? Give the FILE of its settings, or -b BROKERS -t TOPICS --table NAME";
    }
    if (flags->brokers == NULL) {
        return "where is Kafka? Without FILE, give -b BROKERS";
    }
    if (flags->topics == NULL) {
        return "which topics? Without FILE, give -t TOPICS";
    }
    return flags->table == NULL ? "which table? Without FILE, give --table NAME" : NULL;
}

bool config_flags_read(struct config *config, const char *path, const struct config_flags *flags,
                       struct err *err)
{
    const struct {
        const char *flag, *name, *value;
    } all[] = {
        {"-b", "bootstrap.servers", flags->brokers},
        {"-t", "input.topics", flags->topics},
        {"--table", "output.table", flags->table},
    };
    struct buffer words = {0};
    bool ok = path == NULL || config_read_file(config, path, err);

    for (size_t i = 0; ok && i < sizeof(all) / sizeof(all[0]); i++) {
        if (path == NULL) {
            char *word = text_shell_word(all[i].value);

            strbuf_list(&words, " ", "%s %s", all[i].flag, word);
            free(word);
            ok = config_set_as_file(config, all[i].name, all[i].value, all[i].flag, err);
        } else if (all[i].value != NULL) {
            ok = config_set(config, all[i].name, all[i].value, all[i].flag, err);
        }
    }
    if (ok && flags->append && path == NULL) {
        strbuf_add(&words, " --append");
        ok = config_set_as_file(config, "output.table.rules", "append", "--append", err);
    } else if (ok && flags->append) {
        ok = config_set(config, "output.table.rules", "append", "--append", err);
    }
    config->flags = path == NULL ? strbuf_take(&words) : NULL;
    return ok;
}

static bool imply_setting(struct config *config, const char *name, const char *value,
                          struct err *err)
{
    return config_row_is_set(config, name) ||
           config_set_as_file(config, name, value, "--table", err);
}

/* The group has a prefix, since a table's name may well be the group of another program, whose
 * offsets the job would overwrite. */
static bool imply_names(struct config *config, struct err *err)
{
    const struct strlist *topics = &config->input_topics;
    const char *name = config->output_table;
    char *group;
    bool ok;

    if (config->table.route != NULL && strchr(name, '{') != NULL && topics->count == 1) {
        name = topics->items[0]; /* the tables have no name in common */
    }
    if (strpbrk(name, "{^") != NULL) {
        return err_set(err, ERR_SETTINGS, 0,
                       "the job's name can't be derived from --table %s: add --set job.name=NAME",
                       config->output_table);
    }
    group = mem_print("oncesink-%s", name);
    ok = imply_setting(config, "job.name", name, err) &&
         imply_setting(config, "group.id", group, err);
    free(group);
    return ok;
}

bool config_flags_imply(struct config *config, struct err *err)
{
    if (config->flags == NULL) {
        return true;
    }
    return (config->job_name != NULL || imply_names(config, err)) &&
           imply_setting(config, "output.create.tables", "true", err) &&
           imply_setting(config, "output.create.columns", "true", err) &&
           imply_setting(config, "on.bad.record", "keep", err);
}

/* argp parses the line up to the command's name; the command parses the rest. */
#include "commands.h"

#include "base/nearest.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

static const struct argp_option SHORT_HELP[] = {
    {.key = 'h', .doc = "Give a short help", .group = -1},
    {0},
};

/* ---- options ---- */

static error_t parse_dry(int key, char *text, struct argp_state *state)
{
    (void)text;
    if (key == ARGP_KEY_ERROR && state->next > 1) {
        *(const char **)state->input = state->argv[state->next - 1];
    }
    return 0;
}

/* argp ends the process at an unknown option. So a silent run looks for one first. */
static void refuse_mistyped(const char *program, const struct argp_option *options, int argc,
                            char **argv)
{
    const struct argp dry = {.options = options, .parser = parse_dry};
    const char *word = "";

    argp_parse(&dry, argc, argv, ARGP_SILENT | ARGP_IN_ORDER, NULL, (void *)&word);

    const char *nearest = strncmp(word, "--", 2) == 0 ? nearest_option(options, word) : NULL;

    if (nearest != NULL) {
        fprintf(stderr, "%s: there is no option '%.*s'; did you mean '--%s'?\n", program,
                (int)strcspn(word, "="), word, nearest);
        exit(EX_USAGE);
    }
}

static error_t parse_short_help(int key, char *text, struct argp_state *state)
{
    (void)text;
    if (key == 'h') {
        argp_state_help(state, stdout,
                        ARGP_HELP_USAGE | ARGP_HELP_PRE_DOC | ARGP_HELP_SEE | ARGP_HELP_EXIT_OK);
    }
    return ARGP_ERR_UNKNOWN;
}

void commands_parse(const struct argp *argp, int argc, char **argv, void *input)
{
    static const struct argp HELP = {.options = SHORT_HELP, .parser = parse_short_help};
    static const struct argp_child CHILDREN[] = {{.argp = &HELP}, {0}};
    struct argp with_help = *argp;

    with_help.children = CHILDREN;
    refuse_mistyped(argv[0], argp->options, argc, argv);
    argp_parse(&with_help, argc, argv, 0, NULL, input);
}

/* ---- commands ---- */

struct choice {
    const struct commands *commands;
    const struct command *command; /* NULL = none, but -h or help */
    int first;                     /* where in argv the command's name is */
    bool wants_help;
};

static const struct command *find_command(struct argp_state *state, const struct commands *commands,
                                          const char *word)
{
    struct nearest nearest = nearest_to_word(word);
    const char *longer = NULL;

    for (size_t i = 0; i < commands->count; i++) {
        const char *name = commands->list[i].name;

        if (strcmp(word, name) == 0) {
            return &commands->list[i];
        }
        if (strlen(word) > 3 && strncmp(word, name, strlen(word)) == 0) {
            longer = name;
        }
        nearest_try(&nearest, name);
    }
    nearest_try(&nearest, "help");
    nearest_try(&nearest, "--version");
    if (longer != NULL || nearest.best != NULL) {
        argp_failure(state, EX_USAGE, 0, "no command is called '%s'; did you mean '%s'?", word,
                     longer != NULL ? longer : nearest.best);
    }
    argp_error(state, "no command is called '%s'; --help lists them", word);
    return NULL;
}

static error_t parse_program(int key, char *text, struct argp_state *state)
{
    struct choice *choice = state->input;

    if (key == 'h' || (key == ARGP_KEY_ARG && strcmp(text, "help") == 0)) {
        choice->wants_help = true;
    } else if (key == ARGP_KEY_ARG) {
        choice->command = find_command(state, choice->commands, text);
        choice->first = state->next - 1;
        state->next = state->argc; /* the rest is the command's */
    } else if (key == ARGP_KEY_NO_ARGS && !choice->wants_help) {
        argp_error(state, "which command? --help lists them");
    } else {
        return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

static void print_commands(const struct commands *commands, FILE *out)
{
    fprintf(out, "Commands:\n");
    for (size_t i = 0; i < commands->count; i++) {
        if (commands->list[i].task != NULL) {
            fprintf(out, " %s:\n", commands->list[i].task);
        }
        fprintf(out, "  %-11s %s\n", commands->list[i].name, commands->list[i].summary);
    }
}

/* A line for each task, so that many commands fit a screen. */
static void print_tasks(const struct commands *commands)
{
    fputs("Commands:", stdout);
    for (size_t i = 0; i < commands->count; i++) {
        if (commands->list[i].task != NULL) {
            printf("\n  %-34s %s", commands->list[i].task, commands->list[i].name);
        } else {
            printf(", %s", commands->list[i].name);
        }
    }
    putchar('\n');
}

static char *list_commands(int key, const char *text, void *input)
{
    const struct choice *choice = input;
    char *list = NULL;
    size_t size = 0;
    FILE *out;

    if (key != ARGP_KEY_HELP_POST_DOC || choice == NULL ||
        (out = open_memstream(&list, &size)) == NULL) {
        return (char *)text;
    }
    print_commands(choice->commands, out);
    fprintf(out, "\nEach tells more with COMMAND --help.");
    fclose(out);
    return list;
}

int commands_run(const struct commands *commands, int argc, char **argv)
{
    const struct argp argp = {
        .options = SHORT_HELP,
        .parser = parse_program,
        .args_doc = "COMMAND ...",
        .doc = commands->doc,
        .help_filter = list_commands,
    };
    struct choice choice = {.commands = commands};
    char *version;
    char *name;

    if (asprintf(&version, "%s " ONCESINK_VERSION, commands->program) < 0) {
        return EX_OSERR;
    }
    argp_program_version = version;
    for (size_t i = 0; argc > 1 && i < commands->count; i++) {
        if (strncmp(argv[1], "--", 2) == 0 && strcmp(argv[1] + 2, commands->list[i].name) == 0) {
            argp_failure(NULL, EX_USAGE, 0, "there is no option '%s'; did you mean '%s'?", argv[1],
                         argv[1] + 2);
        }
    }
    refuse_mistyped(commands->program, NULL, argc < 2 ? argc : 2, argv);
    argp_parse(&argp, argc, argv, ARGP_IN_ORDER, NULL, &choice);
    if (choice.command == NULL) {
        fputs(commands->examples, stdout);
        if (commands->list[0].task != NULL) {
            print_tasks(commands);
        } else {
            print_commands(commands, stdout);
        }
        printf("More: %s help COMMAND, man %s\n", commands->program, commands->program);
        return 0;
    }
    if (asprintf(&name, "%s %s", commands->program, choice.command->name) < 0) {
        return EX_OSERR;
    }
    argv[choice.first] = name; /* so that the command's messages begin with both names */
    if (choice.wants_help) {
        char help[] = "--help";

        return choice.command->run(2, (char *[]){name, help, NULL});
    }
    return choice.command->run(argc - choice.first, argv + choice.first);
}

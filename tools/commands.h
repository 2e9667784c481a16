/* A program that consists of commands: PROGRAM COMMAND …. It has a table of them. */
#ifndef COMMANDS_H
#define COMMANDS_H

#include <argp.h>
#include <stddef.h>

struct command {
    const char *name;
    const char *summary;
    int (*run)(int argc, char **argv); /* argv[0] is the command's name; returns the exit code */
    const char *task; /* heads it and the following commands in the help; NULL = the same task */
};

struct commands {
    const char *program;
    const char *doc;      /* for --help */
    const char *examples; /* three lines, for -h */
    const struct command *list;
    size_t count;
};

/* Runs the command that argv names, and returns its exit code. Ends the process after help and
 * --version, and with exit code 64 if the command is missing or unknown. */
int commands_run(const struct commands *commands, int argc, char **argv);

/* argp_parse for a command. It adds -h, and suggests an option for a mistyped one. Ends the process
 * at a mistake (64), and after help. */
void commands_parse(const struct argp *argp, int argc, char **argv, void *input);

#endif

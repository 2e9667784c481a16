/* Memory that is there: where an allocation fails, the process aborts. Nothing is lost by that, as
 * the next start recovers from a stop at any instruction. So no caller handles the failure. Any
 * thread. */
#ifndef MEM_H
#define MEM_H

#include <stddef.h>
#include <stdlib.h>
#include <stdint.h>

/* `size` bytes of zeros. With size 0 too the result can be freed. */
void *mem_zero(size_t size);

/* `count` × `size` bytes of zeros. */
void *mem_array(size_t count, size_t size);

/* Grows `block` to `count` × `size` bytes; the new ones aren't cleared. */
void *mem_grow(void *block, size_t count, size_t size);

/* Copies the text; the caller frees the copy. NULL gives NULL. */
char *mem_text(const char *text);

/* Prints into a new text; the caller frees it. */
char *mem_print(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Many small pieces that are freed together. An arena belongs to one thread at a time. */
struct arena_chunk;

/* Zero at first. */
struct arena {
    struct arena_chunk *last;
    char *at;     /* in the last chunk */
    size_t left;  /* behind `at` */
    size_t taken; /* bytes of all pieces */
};

/* A copy of the bytes, with a zero byte behind it. Not aligned. `bytes` may be NULL if size is
 * 0. */
char *arena_copy(struct arena *arena, const void *bytes, size_t size);

/* Frees every piece and leaves the arena as it was at first. */
void arena_free(struct arena *arena);

/* From now on freed memory stays for some seconds, also in large pieces. For a job that needs the
 * same megabytes again and again: the system's fresh pages cost it a twentieth of its time. */
void mem_keep_longer(void);

/* For a block that is mostly NULL, at each record: jemalloc's free() goes its slow way then. */
static inline void mem_free_rare(void *block)
{
    if (block != NULL) {
        free(block);
    }
}

/* Returns freed memory to the system now, except what other threads keep for themselves. Takes
 * about a millisecond. */
void mem_trim(void);

/* How many bytes this process and those beside it may take: the lowest limit of its control groups;
 * INT64_MAX = they have none. */
int64_t mem_limit(void);

#endif

/* Random JSON of random schemas goes to Avro and comes back as it was. The seed is fixed, so each
 * run is the same. */
#include "avro_case.h"

enum { ROUNDS = 3000, DEPTH = 4 };

struct random {
    uint64_t state;
    int names; /* of types, so that each is its own */
};

static uint32_t draw(struct random *random, uint32_t below)
{
    random->state = random->state * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(random->state >> 33) % below;
}

static void put(struct buffer *text, const char *words)
{
    buffer_put(text, words, strlen(words));
}

/* A single value as the decoder writes it. */
static void add_scalar(struct random *random, struct buffer *schema, struct buffer *json)
{
    static const struct {
        const char *type, *values[4];
    } SCALARS[] = {
        {"'null'", {"null", "null", "null", "null"}},
        {"'boolean'", {"true", "false", "true", "false"}},
        {"'int'", {"0", "-2147483648", "2147483647", "-64"}},
        {"'long'", {"64", "-9223372036854775808", "9223372036854775807", "-8193"}},
        {"'float'", {"0.1", "-3.4028235e38", "16777216.0", "'NaN'"}},
        {"'double'", {"0.30000000000000004", "5e-324", "-1234567.891", "'Infinity'"}},
        {"'string'", {"''", "'Köln'", "'a\\nb'", "'longer than eight bytes, 東京'"}},
        {"'bytes'", {"''", "'AA=='", "'//79'", "'AAECAwQFBgc='"}},
        {"{'type':'bytes','logicalType':'decimal','precision':40,'scale':2}",
         {"0.00", "-0.01", "12345678901234567890123456789012345678.90", "-1.28"}},
        {"{'type':'long','logicalType':'timestamp-micros'}",
         {"'0000-01-01T00:00:00.000000Z'", "'9999-12-31T23:59:59.999999Z'",
          "'1969-12-31T23:59:59.999999Z'", "'2024-02-29T12:00:00.000001Z'"}},
        {"{'type':'int','logicalType':'date'}",
         {"'0000-01-01'", "'9999-12-31'", "'1900-03-01'", "'2000-02-29'"}},
    };
    uint32_t i = draw(random, sizeof(SCALARS) / sizeof(SCALARS[0]));

    put(schema, SCALARS[i].type);
    put(json, SCALARS[i].values[draw(random, 4)]);
}

static void add_value(struct random *random, struct buffer *schema, struct buffer *json, int depth);

static void add_record(struct random *random, struct buffer *schema, struct buffer *json, int depth)
{
    char *head = mem_print("{'type':'record','name':'R%d','fields':[", random->names++);
    uint32_t count = draw(random, 5);

    put(schema, head);
    free(head);
    put(json, "{");
    for (uint32_t i = 0; i < count; i++) {
        char *field = mem_print("%s{'name':'f%u','type':", i > 0 ? "," : "", i);
        char *name = mem_print("%s'f%u':", i > 0 ? "," : "", i);

        put(schema, field);
        put(json, name);
        add_value(random, schema, json, depth);
        put(schema, "}");
        free(field);
        free(name);
    }
    put(schema, "]}");
    put(json, "}");
}

/* The first item says what the others are; each is the same value. */
static void add_items(struct random *random, struct buffer *schema, struct buffer *json, int depth,
                      bool is_map)
{
    uint32_t count = draw(random, 4);
    struct buffer item = {0};

    put(schema, is_map ? "{'type':'map','values':" : "{'type':'array','items':");
    add_value(random, schema, &item, depth);
    put(schema, "}");
    put(json, is_map ? "{" : "[");
    for (uint32_t i = 0; i < count; i++) {
        char *key = mem_print("%s'%u':", i > 0 ? "," : "", i);

        put(json, is_map ? key : i > 0 ? "," : "");
        buffer_put(json, item.at, item.size);
        free(key);
    }
    put(json, is_map ? "}" : "]");
    buffer_deinit(&item);
}

static void add_value(struct random *random, struct buffer *schema, struct buffer *json, int depth)
{
    uint32_t kind = depth == DEPTH ? 0 : draw(random, 6);

    if (kind == 1) {
        add_items(random, schema, json, depth + 1, draw(random, 2) == 0);
    } else if (kind == 2) {
        put(schema, "['null',");
        add_record(random, schema, json, depth + 1);
        put(schema, "]");
    } else if (kind == 3 || depth == 0) {
        add_record(random, schema, json, depth + 1);
    } else {
        add_scalar(random, schema, json);
    }
}

static void what_was_written_is_read_as_it_was(void **state)
{
    struct random random = {.state = 20261224};
    size_t longest = 0;

    (void)state;
    for (int i = 0; i < ROUNDS; i++) {
        struct buffer schema = {0};
        struct buffer json = {0};
        char *bytes;

        add_value(&random, &schema, &json, 0);
        buffer_put(&schema, "", 1);
        buffer_put(&json, "", 1);
        longest = json.size > longest ? json.size : longest;
        bytes = avro_case_encode(schema.at, json.at);
        if (bytes[0] == '!') {
            fail_msg("%s as %s: %s", json.at, schema.at, bytes);
        }
        avro_case_expect(avro_case_decode(schema.at, bytes), json.at);
        free(bytes);
        buffer_deinit(&schema);
        buffer_deinit(&json);
    }
    assert_true(longest > 900); /* else the values are too simple */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_written_is_read_as_it_was),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

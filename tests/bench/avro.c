/* What a record costs that comes or goes as Avro: CPU time on one core.
 *
 *     build/release/bench/avro [SECONDS]
 *
 * 2,000 different orders of 20 fields (texts, numbers, times, a decimal, an enum, a list, a record)
 * are written and read again and again, SECONDS for each direction (2). Prints µs a record. */
#include "formats/avro.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { ORDERS = 2000, ORDER_ROOM = 1024 };

static const char SCHEMA[] =
    "{'type':'record','name':'Order','namespace':'shop','fields':["
    "{'name':'id','type':'long'},{'name':'customer','type':'string'},"
    "{'name':'shop','type':'string'},{'name':'cents','type':'long'},"
    "{'name':'currency','type':'string'},{'name':'quantity','type':'int'},"
    "{'name':'price','type':'double'},{'name':'discount','type':['null','double'],'default':null},"
    "{'name':'created','type':{'type':'long','logicalType':'timestamp-millis'}},"
    "{'name':'updated','type':['null',{'type':'long','logicalType':'timestamp-millis'}],"
    "'default':null},{'name':'paid','type':'boolean'},{'name':'country','type':'string'},"
    "{'name':'city','type':'string'},{'name':'zip','type':'string'},"
    "{'name':'email','type':['null','string'],'default':null},"
    "{'name':'note','type':['null','string'],'default':null},"
    "{'name':'amount','type':{'type':'bytes','logicalType':'decimal','precision':12,'scale':2}},"
    "{'name':'status','type':{'type':'enum','name':'Status','symbols':['NEW','PAID','SENT']}},"
    "{'name':'tags','type':{'type':'array','items':'string'}},"
    "{'name':'address','type':{'type':'record','name':'Address','fields':["
    "{'name':'street','type':'string'},{'name':'number','type':'int'}]}}]}";

static void must(bool ok, const struct err *err)
{
    if (!ok) {
        fprintf(stderr, "%s\n", err->text);
        exit(1);
    }
}

static double cpu_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

static struct avro *make_schema(void)
{
    char text[sizeof(SCHEMA)];
    const struct schema_file file = {"order.avsc", text, sizeof(SCHEMA) - 1};
    struct err err;
    struct avro *avro;

    for (size_t i = 0; i < sizeof(SCHEMA); i++) {
        text[i] = SCHEMA[i];
        if (text[i] == '\'') {
            text[i] = '"';
        }
    }
    avro = avro_new(&file, 1, &err);
    must(avro != NULL, &err);
    return avro;
}

static void make_order(char *json, int i)
{
    static const char *const CITIES[] = {"Köln", "Berlin", "São Paulo"};
    static const char *const STATES[] = {"NEW", "PAID", "SENT"};
    static const char *const TAGS[] = {"", "\"new\"", "\"gift\",\"new\""};
    int cents = 100 + i * 7919 % 99999900;

    snprintf(json, ORDER_ROOM,
             "{\"id\":%d,\"customer\":\"customer-%06d\",\"shop\":\"north\",\"cents\":%d,"
             "\"currency\":\"EUR\",\"quantity\":%d,\"price\":%d.%02d,%s"
             "\"created\":\"2026-03-01T10:00:00.250Z\",%s"
             "\"paid\":%s,\"country\":\"DE\",\"city\":\"%s\",\"zip\":\"%05d\",%s%s"
             "\"amount\":%d.%02d,\"status\":\"%s\",\"tags\":[%s],"
             "\"address\":{\"street\":\"Lange Straße\",\"number\":%d}}",
             1000000000 + i, i * 613 % 1000000, cents, 1 + i % 9, i % 1000, i % 90 + 10,
             i % 2 == 0 ? "\"discount\":0.05," : "",
             i % 2 == 0 ? "\"updated\":\"2026-03-01T10:00:05.250Z\"," : "",
             i % 3 == 0 ? "true" : "false", CITIES[i % 3], i * 31 % 99999,
             i % 2 == 0 ? "\"email\":\"someone@example.org\"," : "",
             i % 3 == 0 ? "\"note\":\"said \\\"yes\\\"\\n\"," : "", cents / 100, cents % 100,
             STATES[i % 3], TAGS[i % 3], 1 + i % 200);
}

int main(int argc, char **argv)
{
    const double most_us = (argc > 1 ? strtod(argv[1], NULL) : 2) * 1e6;
    static char orders[ORDERS][ORDER_ROOM];
    static struct buffer records[ORDERS];
    struct buffer json = {0};
    struct err err;
    struct avro *avro = make_schema();
    size_t record_bytes = 0;
    size_t json_bytes = 0;

    for (int i = 0; i < ORDERS; i++) {
        make_order(orders[i], i);
    }
    for (int decoding = 0; decoding < 2; decoding++) {
        const double start = cpu_us();
        long count = 0;

        while (cpu_us() - start < most_us) {
            for (int i = 0; i < ORDERS; i++, count++) {
                struct buffer *record = &records[i];

                if (decoding != 0) {
                    buffer_reset(&json);
                    must(avro_decode(avro, record->at, record->size, 0, NULL, &json, &err), &err);
                } else {
                    buffer_reset(record);
                    must(avro_encode(avro, orders[i], strlen(orders[i]), NULL, record, &err), &err);
                }
            }
        }
        printf("%-6s %5.2f µs a record\n", decoding != 0 ? "decode" : "encode",
               (cpu_us() - start) / (double)count);
    }
    for (int i = 0; i < ORDERS; i++) {
        record_bytes += records[i].size;
        json_bytes += strlen(orders[i]);
        buffer_deinit(&records[i]);
    }
    printf("%zu bytes as Avro, %zu as JSON\n", record_bytes / ORDERS, json_bytes / ORDERS);
    buffer_deinit(&json);
    avro_free(avro);
    return 0;
}

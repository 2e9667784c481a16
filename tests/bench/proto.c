/* What a record costs that comes or goes as Protobuf: CPU time on one core.
 *
 *     build/release/bench/proto [SECONDS]
 *
 * 2,000 different orders of 20 fields (texts, numbers, a time, an enum, a list, a message) are
 * written and read again and again, SECONDS for each direction (2). Prints µs a record. */
#include "formats/proto.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { ORDERS = 2000, ORDER_ROOM = 1024 };

static const char SCHEMA[] =
    "syntax = 'proto3'; package shop; import 'google/protobuf/timestamp.proto';"
    "message Order {"
    "  int64 id = 1; string customer = 2; string shop = 3; int64 cents = 4; string currency = 5;"
    "  int32 quantity = 6; double price = 7; optional double discount = 8; int64 created = 9;"
    "  google.protobuf.Timestamp updated = 10; bool paid = 11; string country = 12;"
    "  string city = 13; string zip = 14; optional string email = 15; optional string note = 16;"
    "  string amount = 17; Status status = 18; repeated string tags = 19; Address address = 20;"
    "  enum Status { NEW = 0; PAID = 1; SENT = 2; }"
    "  message Address { string street = 1; int32 number = 2; } }";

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

static void make_order(char *json, int i)
{
    static const char *const CITIES[] = {"Köln", "Berlin", "São Paulo"};
    static const char *const STATES[] = {"NEW", "PAID", "SENT"};
    static const char *const TAGS[] = {"", "\"new\"", "\"gift\",\"new\""};
    int cents = 100 + i * 7919 % 99999900;

    snprintf(json, ORDER_ROOM,
             "{\"id\":%d,\"customer\":\"customer-%06d\",\"shop\":\"north\",\"cents\":%d,"
             "\"currency\":\"EUR\",\"quantity\":%d,\"price\":%d.%02d,%s\"created\":%lld,%s"
             "\"paid\":%s,\"country\":\"DE\",\"city\":\"%s\",\"zip\":\"%05d\",%s%s"
             "\"amount\":\"%d.%02d\",\"status\":\"%s\",\"tags\":[%s],"
             "\"address\":{\"street\":\"Lange Straße\",\"number\":%d}}",
             1000000000 + i, i * 613 % 1000000, cents, 1 + i % 9, i % 1000, i % 90 + 10,
             i % 2 == 0 ? "\"discount\":0.05," : "", 1700000000000LL + i * 37LL,
             i % 2 == 0 ? "\"updated\":\"2026-03-01T10:00:00.250Z\"," : "",
             i % 3 == 0 ? "true" : "false", CITIES[i % 3], i * 31 % 99999,
             i % 2 == 0 ? "\"email\":\"someone@example.org\"," : "",
             i % 3 == 0 ? "\"note\":\"said \\\"yes\\\"\\n\"," : "", cents / 100, cents % 100,
             STATES[i % 3], TAGS[i % 3], 1 + i % 200);
}

int main(int argc, char **argv)
{
    const double most_us = (argc > 1 ? strtod(argv[1], NULL) : 2) * 1e6;
    const struct schema_file file = {"order.proto", SCHEMA, sizeof(SCHEMA) - 1};
    static char orders[ORDERS][ORDER_ROOM];
    static struct buffer records[ORDERS];
    struct buffer json = {0};
    struct err err = {0};
    struct proto *proto = proto_new(&file, 1, &err);
    size_t record_bytes = 0;
    size_t json_bytes = 0;

    must(proto != NULL, &err);
    for (int i = 0; i < ORDERS; i++) {
        make_order(orders[i], i);
    }
    for (int decoding = 0; decoding < 2; decoding++) {
        const struct proto_message *order = proto_named(proto, NULL);
        const double start = cpu_us();
        long count = 0;

        while (cpu_us() - start < most_us) {
            for (int i = 0; i < ORDERS; i++, count++) {
                struct buffer *record = &records[i];

                if (decoding != 0) {
                    buffer_reset(&json);
                    must(proto_decode(order, record->at, record->size, 0, &json, &err), &err);
                } else {
                    buffer_reset(record);
                    must(proto_encode(order, orders[i], strlen(orders[i]), record, &err), &err);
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
    printf("%zu bytes as Protobuf, %zu as JSON\n", record_bytes / ORDERS, json_bytes / ORDERS);
    buffer_deinit(&json);
    proto_free(proto);
    return 0;
}

"""Confluent's own serializers, so that records in tests are written, and read, by somebody else's code.

They need packages that Debian doesn't have, so they run in a process of their own, with the Python that `tools/setup
test` makes in ~/.cache/oncesink/serializers:

    with Serializers(bootstrap, registry) as confluent:
        confluent.write("orders", schema, [{"key": "1", "value": {...}}])
        confluent.read("orders-out", 1)         # [{"key": "1", "value": {...}}]

A schema is {"kind": "avro" | "json" | "protobuf", "schema": ...}; None: the bytes are text, or JSON if it isn't text
that is written. With "bare", nothing in front of the data names the schema. Of Protobuf there are also "file", a
FileDescriptorProto as JSON, "message", and perhaps "imports", the files that it needs. What JSON can't say is
{"$decimal": "1.50"}, {"$time": ISO}, {"$date": ISO}, {"$bytes": HEX}. {"$branch": [NAME, VALUE]} chooses the branch of
an Avro union.

The registry is one of registry.py, or the address of a real one.
"""

import base64
import datetime
import decimal
import json
import os
import pathlib
import subprocess
import sys

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "oncesink"
READ_S_MAX = 60


class Serializers:
    def __init__(self, bootstrap, registry):
        self.registry = None if isinstance(registry, str) else registry
        where = [registry.url, registry.user_info or ""] if self.registry else [registry, ""]
        self.arguments = [str(CACHE / "serializers" / "bin" / "python"), __file__, bootstrap, *where]
        self.process = None

    def __enter__(self):
        self.process = subprocess.Popen(self.arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        return self

    def __exit__(self, *_):
        self.process.stdin.close()
        self.process.wait(READ_S_MAX)

    def _ask(self, **what):
        print(json.dumps(what), file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline()
        assert answer, "the serializers have ended: see their output"
        return json.loads(answer)

    def _name(self, *schemas):
        for schema in schemas:
            if self.registry and schema and schema["kind"] == "protobuf":
                self.registry.texts[self._ask(descriptor=schema["file"])] = schema["schema"]

    def register(self, topic, value, key=None):
        """As the latest schemas of the topic's subjects."""
        self._name(key, value)
        for part, schema in (("key", key), ("value", value)):
            if schema:
                self.registry.register(f"{topic}-{part}", schema["schema"], schema["kind"].upper())

    def write(self, topic, value, records, key=None, in_header=False):
        """`value` and `key` are schemas. The records go to partition 0."""
        self._name(key, value)
        self._ask(write=topic, value=value, key=key, records=records, in_header=in_header)

    def encode(self, schema, values):
        """The bytes of each value, for a test that sends them itself."""
        self._name(schema)
        return [bytes.fromhex(each) for each in self._ask(encode=values, value=schema)]

    def read(self, topic, count, value=None, key=None, whole=False):
        """The first records of its partition 0; `whole`: it must have no others. Text that is JSON comes as that."""
        records = self._ask(read=topic, value=value, key=key, count=count, whole=whole)
        assert not whole or len(records) == count, f"{len(records)} records in {topic}, not {count}"
        return records


# ── the other process ───────────────────────────────────────────────────────────────────────────

def from_json(what):
    """For json.loads."""
    if "$decimal" in what:
        return decimal.Decimal(what["$decimal"])
    if "$time" in what:
        return datetime.datetime.fromisoformat(what["$time"])
    if "$date" in what:
        return datetime.date.fromisoformat(what["$date"])
    if "$branch" in what:
        return tuple(what["$branch"])
    return bytes.fromhex(what["$bytes"]) if "$bytes" in what else what


def to_json(what):
    """For json.dumps."""
    if isinstance(what, decimal.Decimal):
        return {"$decimal": str(what)}
    if isinstance(what, datetime.datetime):
        return {"$time": what.isoformat()}
    if isinstance(what, datetime.date):
        return {"$date": what.isoformat()}
    return {"$bytes": what.hex()}


def read_text(what):
    try:
        return json.loads(what)
    except ValueError:
        return what.decode(errors="backslashreplace")


def descriptor_of(file):
    from google.protobuf import descriptor_pb2, json_format
    return json_format.ParseDict(file, descriptor_pb2.FileDescriptorProto())


class Codec:
    """A schema's serializer and deserializer."""

    def __init__(self, client, schema, in_header):
        from confluent_kafka.schema_registry import header_schema_id_serializer
        from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
        from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
        from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
        from google.protobuf import descriptor_pool, json_format, message_factory

        how = {"schema.id.serializer": header_schema_id_serializer} if in_header else {}
        self.prepare = self.finish = lambda value: value
        self.skipped = 5 if schema.get("bare") else 0
        if schema["kind"] == "avro":
            self.writer = AvroSerializer(client, json.dumps(schema["schema"]), conf=how)
            self.reader = AvroDeserializer(client)
        elif schema["kind"] == "json":
            self.writer = JSONSerializer(json.dumps(schema["schema"]), client, conf=how)
            self.reader = JSONDeserializer(json.dumps(schema["schema"]), schema_registry_client=client)
        else:
            pool = descriptor_pool.DescriptorPool()
            for file in (*schema.get("imports", ()), schema["file"]):
                pool.Add(descriptor_of(file))
            message = message_factory.GetMessageClass(pool.FindMessageTypeByName(schema["message"]))
            self.writer = ProtobufSerializer(message, client, conf=how)
            self.reader = ProtobufDeserializer(message, {}, client)
            self.prepare = lambda value: json_format.ParseDict(value, message())
            self.finish = lambda value: json_format.MessageToDict(value, preserving_proto_field_name=True)


def serve(bootstrap, url, login):
    import confluent_kafka
    from confluent_kafka.schema_registry import SchemaRegistryClient
    from confluent_kafka.serialization import MessageField, SerializationContext

    client = SchemaRegistryClient({"url": url, **({"basic.auth.user.info": login} if login else {})})

    def write(ask):
        producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap})
        codecs = {part: Codec(client, ask[part], ask["in_header"]) for part in ("key", "value") if ask[part]}
        for record in ask["records"]:
            headers, parts = [], {}
            for part, field in (("key", MessageField.KEY), ("value", MessageField.VALUE)):
                codec, what = codecs.get(part), record.get(part)
                if what is None or isinstance(what, str) and codec is None:
                    parts[part] = what
                elif codec is None:
                    parts[part] = json.dumps(what, default=to_json)
                else:
                    parts[part] = codec.writer(codec.prepare(what), SerializationContext(
                        ask["write"], field, headers))[codec.skipped:]
            producer.produce(ask["write"], partition=0, headers=headers or None, **parts)
        assert producer.flush(READ_S_MAX) == 0
        return True

    def encode(ask):
        codec, context = Codec(client, ask["value"], False), SerializationContext("encoded", MessageField.VALUE)
        return [codec.writer(codec.prepare(value), context)[codec.skipped:].hex() for value in ask["encode"]]

    def read(ask):
        consumer = confluent_kafka.Consumer({"bootstrap.servers": bootstrap, "group.id": "none"})
        consumer.assign([confluent_kafka.TopicPartition(ask["read"], 0, 0)])
        codecs = {part: Codec(client, ask[part], False) for part in ("key", "value") if ask[part]}
        records = []
        end = consumer.get_watermark_offsets(consumer.assignment()[0], timeout=READ_S_MAX)[1] if ask["whole"] else None
        while len(records) < ask["count"] if end is None else end > 0:
            message = consumer.poll(READ_S_MAX)
            assert message and not message.error(), f"{len(records)} records of {ask['read']}"
            end = 0 if end and message.offset() + 1 == end else end
            headers = message.headers() or []
            record = {"headers": [name for name, _ in headers if name != "oncesink"]}
            for part, field in (("key", MessageField.KEY), ("value", MessageField.VALUE)):
                codec, what = codecs.get(part), getattr(message, part)()
                if codec is None:
                    record[part] = None if what is None else read_text(what)
                else:
                    record[part] = None if what is None else codec.finish(
                        codec.reader(what, SerializationContext(ask["read"], field, headers)))
            records.append(record)
        consumer.close()
        return records

    for line in sys.stdin:
        ask = json.loads(line, object_hook=from_json)
        answer = (base64.b64encode(descriptor_of(ask["descriptor"]).SerializeToString()).decode()
                  if "descriptor" in ask else write(ask) if "write" in ask else encode(ask) if "encode" in ask else read(ask))
        print(json.dumps(answer, default=to_json), flush=True)


if __name__ == "__main__":
    serve(*sys.argv[1:])

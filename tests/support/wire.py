"""The few of Kafka's requests and answers that tests look into, read and made by hand.

An answer is what stands behind the correlation id. Flexible versions have compact lengths (one more than
the number, as a varint) and tagged fields, of which there are none in what is made here.
"""

import enum
import socket
import struct
import time

from proxy import Api

FLEXIBLE_FROM = {Api.PRODUCE: 9, Api.FETCH: 12, Api.LIST_OFFSETS: 6, Api.OFFSET_COMMIT: 8,
                 Api.OFFSET_FETCH: 6, Api.FIND_COORDINATOR: 3, Api.INIT_PRODUCER_ID: 2,
                 Api.ADD_PARTITIONS_TO_TXN: 3, Api.ADD_OFFSETS_TO_TXN: 3, Api.END_TXN: 3,
                 Api.TXN_OFFSET_COMMIT: 3}


class Error(enum.IntEnum):
    """Kafka's error codes (org.apache.kafka.common.protocol.Errors), as far as tests need them."""
    UNKNOWN_SERVER_ERROR = -1
    NONE = 0
    OFFSET_OUT_OF_RANGE = 1
    CORRUPT_MESSAGE = 2
    UNKNOWN_TOPIC_OR_PARTITION = 3
    LEADER_NOT_AVAILABLE = 5
    NOT_LEADER_OR_FOLLOWER = 6
    REQUEST_TIMED_OUT = 7
    REPLICA_NOT_AVAILABLE = 9
    MESSAGE_TOO_LARGE = 10
    OFFSET_METADATA_TOO_LARGE = 12
    COORDINATOR_LOAD_IN_PROGRESS = 14
    COORDINATOR_NOT_AVAILABLE = 15
    NOT_COORDINATOR = 16
    INVALID_TOPIC_EXCEPTION = 17
    RECORD_LIST_TOO_LARGE = 18
    NOT_ENOUGH_REPLICAS = 19
    NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20
    INVALID_REQUIRED_ACKS = 21
    ILLEGAL_GENERATION = 22
    UNKNOWN_MEMBER_ID = 25
    REBALANCE_IN_PROGRESS = 27
    INVALID_COMMIT_OFFSET_SIZE = 28
    TOPIC_AUTHORIZATION_FAILED = 29
    GROUP_AUTHORIZATION_FAILED = 30
    CLUSTER_AUTHORIZATION_FAILED = 31
    INVALID_TIMESTAMP = 32
    INVALID_REQUEST = 42
    UNSUPPORTED_FOR_MESSAGE_FORMAT = 43
    POLICY_VIOLATION = 44
    OUT_OF_ORDER_SEQUENCE_NUMBER = 45
    DUPLICATE_SEQUENCE_NUMBER = 46
    INVALID_PRODUCER_EPOCH = 47
    INVALID_TXN_STATE = 48
    INVALID_PRODUCER_ID_MAPPING = 49
    CONCURRENT_TRANSACTIONS = 51
    TRANSACTIONAL_ID_AUTHORIZATION_FAILED = 53
    KAFKA_STORAGE_ERROR = 56
    UNKNOWN_PRODUCER_ID = 59
    GROUP_ID_NOT_FOUND = 69
    FENCED_LEADER_EPOCH = 74
    UNKNOWN_LEADER_EPOCH = 75
    UNSUPPORTED_COMPRESSION_TYPE = 76
    OFFSET_NOT_AVAILABLE = 78
    FENCED_INSTANCE_ID = 82
    INVALID_RECORD = 87
    UNSTABLE_OFFSET_COMMIT = 88
    PRODUCER_FENCED = 90
    UNKNOWN_TOPIC_ID = 100
    INCONSISTENT_TOPIC_ID = 103
    FETCH_SESSION_TOPIC_ID_ERROR = 106
    STALE_MEMBER_EPOCH = 113


class Reader:
    def __init__(self, data, flexible):
        self.data, self.at, self.flexible = data, 0, flexible

    def number(self, form):
        value, = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return value

    def varint(self):
        value = shift = 0
        while True:
            byte = self.number("B")
            value |= (byte & 0x7f) << shift
            shift += 7
            if byte < 0x80:
                return value

    def count(self, form="i"):
        """The length of an array or of bytes; −1 for null."""
        return self.varint() - 1 if self.flexible else self.number(form)

    def take(self, size):
        self.at += size
        return self.data[self.at - size:self.at]

    def bytes(self, form="i"):
        size = self.count(form)
        return None if size < 0 else self.take(size)

    def text(self):
        found = self.bytes("h")
        return None if found is None else found.decode()

    def tags(self):
        if self.flexible:
            for _ in range(self.varint()):
                self.varint()
                self.take(self.varint())


def is_flexible(request):
    return request.version >= FLEXIBLE_FROM[request.api]


def body_of(request):
    reader = Reader(request.body, is_flexible(request))
    reader.tags()
    return reader


def is_commit(request):
    """Of an EndTxn: is it a commit, no abort?"""
    body = body_of(request)
    body.text()             # transactional id
    body.number("q")        # producer id
    body.number("h")        # epoch
    return bool(body.number("b"))


def errors(request, answer):
    """The set of error codes in the answer to a request of a transaction."""
    reader = Reader(answer, is_flexible(request))
    reader.tags()
    if request.api != Api.PRODUCE:
        reader.number("i")  # throttle
    if request.api in (Api.INIT_PRODUCER_ID, Api.ADD_OFFSETS_TO_TXN, Api.END_TXN):
        return {reader.number("h")}
    found = set()
    for _ in range(reader.count()):
        reader.text()       # topic
        for _ in range(reader.count()):
            reader.number("i")
            found.add(reader.number("h"))
            if request.api == Api.PRODUCE:
                break       # of one partition, as librdkafka sends them
            reader.tags()
        if request.api == Api.PRODUCE:
            break
        reader.tags()
    return found


def produced(request):
    """Of a Produce request with one partition: {topic, partition, producer, epoch, sequence, count, codec}."""
    body = body_of(request)
    body.text()             # transactional id
    body.number("h")        # acks
    body.number("i")        # timeout
    assert body.count() == 1
    topic = body.text()
    assert body.count() == 1
    partition = body.number("i")
    batch = body.bytes()
    producer, epoch, sequence, count = struct.unpack_from(">qhii", batch, 43)
    return {"topic": topic, "partition": partition, "producer": producer, "epoch": epoch,
            "sequence": sequence, "count": count, "codec": ("none", "gzip", "snappy", "lz4", "zstd")[batch[22] & 7]}


def acknowledged(request, answer):
    """Of the answer to such a request: {error, time, throttle_ms}, and time_at, where the time is in the answer.
    On a topic with CreateTime, the time is −1 unless the broker takes the request for a repeated one."""
    reader = Reader(answer, is_flexible(request))
    reader.tags()
    assert reader.count() == 1
    reader.text()           # topic
    assert reader.count() == 1
    reader.number("i")      # partition
    found = {"error": reader.number("h")}
    reader.number("q")      # offset
    found |= {"time_at": reader.at, "time": reader.number("q")}
    reader.number("q")      # start of the log
    if request.version >= 8:
        for _ in range(reader.count()):
            reader.number("i")      # a refused record
            reader.text()
            reader.tags()
        reader.text()       # message
    reader.tags()
    reader.tags()
    return {**found, "throttle_ms": reader.number("i")}


def _fields(request):
    """The forms of what a request has before its topics, and behind a partition's number: numbers as in
    struct, s = text, r = records. None: the partitions are mere numbers."""
    version = request.version

    def since(first, forms):
        return forms if version >= first else ""

    return {
        Api.PRODUCE: ("shi", "r"),
        Api.FETCH: ("iiibii" if version >= 15 else "iiiibii",
                    since(9, "i") + "q" + since(12, "i") + since(5, "q") + "i"),
        Api.LIST_OFFSETS: ("ib", since(4, "i") + "q"),
        Api.OFFSET_COMMIT: ("sis" + since(7, "s"), "q" + since(6, "i") + "s"),    # from version 5 on
        Api.TXN_OFFSET_COMMIT: ("ssqh" + since(3, "iss"), "q" + since(2, "i") + "s"),
        Api.ADD_PARTITIONS_TO_TXN: ("sqh", None),
    }[request.api]


def asked(request):
    """The partitions that a request is about: [(topic, [partition])]. A Fetch names topics by their ids
    (16 bytes) from version 13 on."""
    head, tail = _fields(request)
    body = body_of(request)
    skip = {"s": body.text, "r": body.bytes}

    def read(forms):
        for form in forms:
            skip.get(form, lambda form=form: body.number(form))()

    read(head)
    topics = []
    for _ in range(body.count()):
        by_id = request.api == Api.FETCH and request.version >= 13
        topic = body.take(16) if by_id else body.text()
        partitions = []
        for _ in range(body.count()):
            partitions.append(body.number("i"))
            if tail is not None:
                read(tail)
                body.tags()
        body.tags()
        topics.append((topic, partitions))
    return topics


class Writer:
    """Makes what Reader reads."""

    def __init__(self, flexible):
        self.data, self.flexible = b"", flexible

    def numbers(self, form, *values):
        self.data += struct.pack(">" + form, *values)

    def count(self, count, form="i"):
        if not self.flexible:
            self.numbers(form, count)
            return
        count += 1
        while count >= 0x80:
            self.numbers("B", count & 0x7f | 0x80)
            count >>= 7
        self.numbers("B", count)

    def text(self, text):
        self.count(len(text.encode()), "h")
        self.data += text.encode()

    def null(self, form="i"):
        self.count(-1, form)

    def tags(self):
        if self.flexible:
            self.numbers("B", 0)


def _behind_error(out, request):
    """What an answer has behind a partition's error code when there is nothing to tell."""
    if request.api == Api.PRODUCE:
        out.numbers("qqq", -1, -1, -1)      # offset, time, start of the log
        if request.version >= 8:
            out.count(0)                    # records
            out.null("h")                   # message
    elif request.api == Api.FETCH:
        out.numbers("qqq", -1, -1, -1)      # high watermark, last stable offset, start of the log
        out.null()                          # aborted transactions
        if request.version >= 11:
            out.numbers("i", -1)            # better replica
        out.count(0)                        # records
    elif request.api == Api.LIST_OFFSETS:
        out.numbers("qq", -1, -1)           # time, offset
        if request.version >= 4:
            out.numbers("i", -1)            # leader epoch


def refusal(request, error):
    """The answer that has this error code for all that the request asks, and nothing else, in the request's
    version: one that librdkafka 2.8 to 2.15 speaks."""
    out = Writer(is_flexible(request))
    out.tags()
    if request.api != Api.PRODUCE:
        out.numbers("i", 0)                     # throttle
    if request.api == Api.FIND_COORDINATOR:     # versions 1 to 3
        out.numbers("h", error)
        out.null("h")
        out.numbers("i", -1)
        out.text("")
        out.numbers("i", -1)
    elif request.api == Api.INIT_PRODUCER_ID:
        out.numbers("hqh", error, -1, -1)
    elif request.api in (Api.ADD_OFFSETS_TO_TXN, Api.END_TXN):
        out.numbers("h", error)
    elif request.api == Api.OFFSET_FETCH:       # versions 8 and 9, of one group
        body = body_of(request)
        assert body.count() == 1
        out.count(1)
        out.text(body.text())
        out.count(0)                            # topics
        out.numbers("h", error)
        out.tags()
    else:
        topics = asked(request)
        if request.api == Api.FETCH:
            of_session = error == Error.FETCH_SESSION_TOPIC_ID_ERROR
            out.numbers("hi", error if of_session else 0, 0)
            topics = [] if of_session else topics
        out.count(len(topics))
        for topic, partitions in topics:
            if isinstance(topic, bytes):
                out.data += topic
            else:
                out.text(topic)
            out.count(len(partitions))
            for partition in partitions:
                out.numbers("ih", partition, error)
                _behind_error(out, request)
                out.tags()
            out.tags()
        if request.api == Api.PRODUCE:
            out.numbers("i", 0)                 # throttle
    out.tags()
    return out.data


def _crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def rename_headers(answer, old, new):
    """The answer to a Fetch with that header renamed, to a name as long, in each batch that isn't
    compressed."""
    data = bytearray(answer)
    found = data.find(old)
    while found >= 0:
        # Back to the beginning of its batch: offset, size, epoch, magic 2, checksum of all that follows.
        for start in range(found - 61, -1, -1):
            size, _, magic, crc = struct.unpack_from(">iibI", data, start + 8)
            end = start + 12 + size
            if magic == 2 and found < end <= len(data) and _crc32c(data[start + 21:end]) == crc:
                break
        else:
            raise ValueError("a header outside of any batch")
        data[start + 21:end] = data[start + 21:end].replace(old, new)
        struct.pack_into(">I", data, start + 17, _crc32c(data[start + 21:end]))
        found = data.find(old, end)
    return bytes(data)


def blank_producers(answer):
    """The answer to a Fetch with −1 as each batch's producer id, epoch and sequence number."""
    data = bytearray(answer)
    for start in range(len(data) - 60):
        size, _, magic, crc = struct.unpack_from(">iibI", data, start + 8)
        end = start + 12 + size
        if magic == 2 and start + 61 <= end <= len(data) and _crc32c(data[start + 21:end]) == crc:
            struct.pack_into(">qhi", data, start + 43, -1, -1, -1)
            struct.pack_into(">I", data, start + 17, _crc32c(data[start + 21:end]))
    return bytes(data)


def fence(bootstrap, transactional_id):
    """What another producer with this id does at its start."""
    host, port = bootstrap.split(":")
    body = (struct.pack(">hhih", Api.INIT_PRODUCER_ID, 1, 1, 4) + b"peer"
            + struct.pack(">h", len(transactional_id)) + transactional_id.encode()
            + struct.pack(">i", 60_000))
    with socket.create_connection((host, int(port))) as own:
        for _ in range(200):
            own.sendall(struct.pack(">i", len(body)) + body)
            size, = struct.unpack(">i", own.recv(4, socket.MSG_WAITALL))
            answer = own.recv(size, socket.MSG_WAITALL)
            error, = struct.unpack_from(">h", answer, 8)
            if error != Error.CONCURRENT_TRANSACTIONS:
                assert error == 0, error
                return
            time.sleep(0.05)
    raise AssertionError("the transaction doesn't end")

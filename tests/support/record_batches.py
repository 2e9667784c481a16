"""Record batches of any size, made by hand and sent as they are. No client writes one of 400 MB."""

import ctypes
import gzip
import re
import socket
import struct
import time
from compression import zstd

from proxy import Api
from wire import Error, _crc32c

TRANSACTIONAL = 0x10
NO_PRODUCER = (-1, -1, -1)      # id, epoch, sequence number
RETRIED = {Error.UNKNOWN_TOPIC_OR_PARTITION, Error.NOT_LEADER_OR_FOLLOWER, Error.COORDINATOR_LOAD_IN_PROGRESS,
           Error.COORDINATOR_NOT_AVAILABLE, Error.NOT_COORDINATOR, Error.CONCURRENT_TRANSACTIONS}


def _unsigned(number):
    data = b""
    while number >= 0x80:
        data += bytes([number & 0x7f | 0x80])
        number >>= 7
    return data + bytes([number])


def _sized(data):
    return b"\x01" if data is None else _unsigned(2 * len(data)) + data


def encoded(records):
    """A batch's payload before its compression. records: (key, value), or (key, value, a header's value)."""
    return b"".join(
        _sized(b"\0\0" + _unsigned(2 * delta) + _sized(key) + _sized(value) + _unsigned(2 * len(headers))
               + b"".join(_sized(b"h") + _sized(header) for header in headers))
        for delta, (key, value, *headers) in enumerate(records))


def _lz4(data):
    library = ctypes.CDLL("liblz4.so.1")
    library.LZ4F_compressFrame.restype = ctypes.c_size_t
    preferences = (ctypes.c_int * 14)(4, 1)     # independent blocks of 64 KiB
    out = ctypes.create_string_buffer(len(data) + len(data) // 100 + 100)
    size = library.LZ4F_compressFrame(out, ctypes.c_size_t(len(out)), data, ctypes.c_size_t(len(data)), preferences)
    assert size <= len(out)
    return ctypes.string_at(out, size)


def _snappy(data):
    """Compresses only runs of the letter x."""
    out = [_unsigned(len(data))]
    for at, piece in enumerate(re.split(b"(?<=x)((?:x{64})+)", data)):
        if at % 2:
            out.append(b"\xfe\x01\0" * (len(piece) // 64))
        elif piece:
            out.append(b"\xfc" + struct.pack("<I", len(piece) - 1) + piece)
    return b"".join(out)


def _snappy_java(data):
    chunks = (_snappy(data[at:at + 32768]) for at in range(0, len(data), 32768))
    return b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1) + b"".join(struct.pack(">i", len(c)) + c for c in chunks)


def _zstd_java(data):
    """Without the size in the frame's header."""
    compressor = zstd.ZstdCompressor()
    return compressor.compress(data) + compressor.flush()


# name: (number in the attributes, function)
CODECS = {"gzip": (1, lambda data: gzip.compress(data, 4)), "snappy": (2, _snappy), "snappy-java": (2, _snappy_java),
          "lz4": (3, _lz4), "zstd": (4, zstd.compress), "zstd-java": (4, _zstd_java)}


def sealed(attributes, count, payload, producer=NO_PRODUCER):
    now_ms = int(time.time() * 1000)
    rest = struct.pack(">hiqqqhii", attributes, count - 1, now_ms, now_ms, *producer, count) + payload
    return struct.pack(">qiibI", 0, 9 + len(rest), -1, 2, _crc32c(rest)) + rest


def with_payload(answer, old, new):
    """The answer to a Fetch with another payload of the same length in a batch, and the checksum for it."""
    at = answer.find(old)
    if at < 0:
        return answer
    rest = answer[at - 40:at] + new
    return answer[:at - 44] + struct.pack(">I", _crc32c(rest)) + rest + answer[at + len(old):]


def _text(text):
    return struct.pack(">h", -1) if text is None else struct.pack(">h", len(text)) + text.encode()


def _ask(bootstrap, api, version, body, error_at):
    """The answer behind its correlation id, once it has no error."""
    host, port = bootstrap.split(":")
    request = struct.pack(">hhi", api, version, 1) + _text("peer") + body
    for _ in range(1200):
        with socket.create_connection((host, int(port))) as own:
            own.sendall(struct.pack(">i", len(request)) + request)
            size, = struct.unpack(">i", own.recv(4, socket.MSG_WAITALL))
            answer = own.recv(size, socket.MSG_WAITALL)[4:]
        error, = struct.unpack_from(">h", answer, error_at)
        if error not in RETRIED:
            break
        time.sleep(0.05)
    assert error == 0, (api, error)
    return answer


def _first_partition(topic):
    return struct.pack(">i", 1) + _text(topic) + struct.pack(">ii", 1, 0)


def send_batch(bootstrap, topic, batch, transaction=None):
    """To partition 0. With acks=all, a new leader may append the batch and still refuse it."""
    body = _text(transaction) + struct.pack(">hi", -1 if transaction else 1, 120_000) + _first_partition(topic)
    _ask(bootstrap, Api.PRODUCE, 7, body + struct.pack(">i", len(batch)) + batch, len(_first_partition(topic)))


def send(bootstrap, topic, codec, records, commit=None):
    """One batch. With `commit` it is a transaction, which is committed or aborted."""
    number, compress = CODECS[codec]
    payload = compress(encoded(records))
    if commit is None:
        send_batch(bootstrap, topic, sealed(number, len(records), payload))
        return
    _ask(bootstrap, Api.FIND_COORDINATOR, 1, _text(topic) + b"\x01", 4)
    answer = _ask(bootstrap, Api.INIT_PRODUCER_ID, 1, _text(topic) + struct.pack(">i", 600_000), 4)
    who = _text(topic) + answer[6:16]
    _ask(bootstrap, Api.ADD_PARTITIONS_TO_TXN, 1, who + _first_partition(topic), 4 + len(_first_partition(topic)))
    producer = (*struct.unpack_from(">qh", answer, 6), 0)
    send_batch(bootstrap, topic, sealed(number | TRANSACTIONAL, len(records), payload, producer), topic)
    _ask(bootstrap, Api.END_TXN, 1, who + bytes([commit]), 4)


def numbered(count, size, first=0):
    """Records that differ, and compress well."""
    return [(None, b'{"id":%d,"text":"%s"}' % (number, b"x" * size)) for number in range(first, first + count)]

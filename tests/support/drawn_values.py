"""Values with a known meaning: how a record spells each, and what a stored value means."""

import base64
import dataclasses
import datetime
import decimal
import json
import re
import typing

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
MICROSECOND = datetime.timedelta(microseconds=1)
TEXTS = ["", "tea", "o'clock", 'say "x"', "back\\slash", "two\nlines\tand a tab", "Größe 名前 🙂", "NULL", "\\N", " 7 ", "1,50"]
DIGITS = ["01234", "007", "0", "1e3", "12.50", "-0", "12345678901234567890123"]


def to_json(value):
    """A Decimal becomes a number with all its digits."""
    return re.sub(r'"<number ([^>]+)>"', r"\1", json.dumps(value, default=lambda number: f"<number {number:f}>"))


def from_json(text):
    return json.loads(text, parse_float=decimal.Decimal)


def base64_of(data):
    return base64.b64encode(data).decode()


def unscaled(number):
    cents = int(number * 100)
    return base64_of(cents.to_bytes(cents.bit_length() // 8 + 1, signed=True))


def micros(instant):
    return (instant - EPOCH) // MICROSECOND


def day_micros(time):
    return micros(datetime.datetime.combine(EPOCH, time, datetime.UTC))


def days(date):
    return (date - EPOCH.date()).days


def in_zone(instant):
    minutes = [120, -480, 345, 0][instant.second % 4]
    return instant.astimezone(datetime.timezone(datetime.timedelta(minutes=minutes))).isoformat()


def connect(base, name=None, **parameters):
    return {"type": base, **({"name": name} if name else {}), **({"parameters": parameters} if parameters else {})}


@dataclasses.dataclass(frozen=True)
class Spelling:
    kind: str
    column: str                         # in PostgreSQL
    type: str | None = None             # for output.table.types
    write: typing.Callable = lambda meaning: meaning
    schema: dict | None = None          # None: only plain JSON has this spelling
    is_plain: bool = True               # False: only with a schema, or from Debezium
    step_us: int = 1                    # of a time
    needs_type: bool = False            # a column for times can't tell the unit


INTEGER = Spelling("integer", "bigint", "long", schema=connect("int64"))
TEXT = Spelling("text", "text", "string", schema=connect("string"))
DOCUMENT = Spelling("document", "jsonb", "json", schema={"type": "struct", "fields": [
    {"field": name, "type": "string", "optional": True} for name in ("city", "pin")]})
CENTS = Spelling("decimal", "numeric(14,2)", write=unscaled, is_plain=False,
                 schema=connect("bytes", "org.apache.kafka.connect.data.Decimal", scale="2"))
BYTES = Spelling("bytes", "bytea", "bytes", base64_of, connect("bytes"))
DAY_FIRST = Spelling("date", "date", write=lambda date: f"{date:%d.%m.%Y}")
MONTH_FIRST = Spelling("date", "date", write=lambda date: f"{date.month}/{date.day}/{date.year}")
NO_ZONE = Spelling("instant", "timestamptz", write=lambda at: at.replace(tzinfo=None).isoformat())
SPELLINGS = [
    INTEGER, TEXT, DOCUMENT, CENTS, BYTES,
    Spelling("digits", "text", "string", schema=connect("string")),
    Spelling("boolean", "boolean", "boolean", schema=connect("boolean")),
    Spelling("decimal", "numeric", "decimal"),
    Spelling("decimal", "numeric", "decimal", str),
    Spelling("long decimal", "numeric", "decimal"),
    Spelling("instant", "timestamptz", "timestamp", in_zone, connect("string", "io.debezium.time.ZonedTimestamp")),
    Spelling("instant", "timestamp", "timestamp", in_zone),
    Spelling("instant", "timestamptz", "unix-seconds", lambda at: micros(at) // 10**6, step_us=10**6, needs_type=True),
    Spelling("instant", "timestamptz", "unix-seconds", lambda at: decimal.Decimal(micros(at)).scaleb(-6), needs_type=True),
    Spelling("instant", "timestamp(3)", "timestamp-millis", lambda at: micros(at) // 1000,
             connect("int64", "io.debezium.time.Timestamp"), step_us=1000),
    Spelling("instant", "timestamp(6)", "timestamp-micros", micros, connect("int64", "io.debezium.time.MicroTimestamp"),
             needs_type=True),
    Spelling("instant", "timestamptz", "timestamp-nanos", lambda at: micros(at) * 1000, needs_type=True),
    Spelling("date", "date", "date", datetime.date.isoformat),
    Spelling("date", "date", "date", days, connect("int32", "io.debezium.time.Date"), needs_type=True),
    Spelling("time", "time", "time-micros", datetime.time.isoformat),
    Spelling("time", "time(3)", "time-millis", lambda time: day_micros(time) // 1000,
             connect("int32", "io.debezium.time.Time"), step_us=1000, needs_type=True),
    Spelling("time", "time(6)", "time-micros", day_micros, connect("int64", "io.debezium.time.MicroTime"), needs_type=True),
]


def draw_meaning(draw, spelling):
    at = EPOCH + MICROSECOND * (draw.randrange(10**15 + 10**14, 4 * 10**15) // spelling.step_us * spelling.step_us)
    return {
        "integer": draw.choice([0, -1, draw.randrange(1000), 2**53 + 1, 2**63 - 1]),
        "text": draw.choice(TEXTS),
        "digits": draw.choice(DIGITS),
        "boolean": draw.random() < 0.5,
        "decimal": decimal.Decimal(draw.randrange(-10**4, 10**draw.randint(1, 11)) * 10 + draw.randint(1, 9)).scaleb(-2),
        "long decimal": decimal.Decimal(draw.randrange(10**draw.randint(15, 25)) * 10 + 1).scaleb(-draw.randint(1, 9)),
        "bytes": draw.randbytes(draw.randrange(8)),
        "document": {"city": draw.choice(TEXTS), "pin": f"pin-{draw.randrange(100)}"},
        "instant": at, "date": at.date(), "time": at.time(),
    }[spelling.kind]


def stored_meaning(kind, stored):
    """`stored`: as sqlite3 or PostgreSQL's to_jsonb gives it. What has another form stays as it is, and so differs."""
    is_text = isinstance(stored, str)
    if stored is None:
        return None
    if kind.endswith("decimal"):
        return decimal.Decimal(str(stored))
    if kind == "instant" and is_text:
        at = datetime.datetime.fromisoformat(stored)
        return at if at.tzinfo else at.replace(tzinfo=datetime.UTC)
    if kind in ("date", "time") and is_text:
        return getattr(datetime, kind).fromisoformat(stored)
    if kind == "bytes" and is_text and stored.startswith("\\x"):
        return bytes.fromhex(stored[2:])
    if kind == "document" and is_text:
        return from_json(stored)
    return stored

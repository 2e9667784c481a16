"""What a record keeps on its way through SQL: its bytes if it is unchanged, and else the types of its unions. All
bytes here are ASCII, so they are written as texts."""

import subprocess

import pytest

import format_fixtures
from service import program
from shared_sql import POD, lose_ledger

confluent, new_job, registry = format_fixtures.confluent, format_fixtures.new_job, format_fixtures.registry

FORMATS = {"key.format": "registry", "output.key.format": "registry", "output.value.format": "registry"}
SOURCES = [
    "batch",
    "batch ORDER BY value",
    "(SELECT kafka_key AS key, kafka_value AS value FROM batch_changes) ORDER BY value",
    "batch b WHERE EXISTS (SELECT 1 FROM batch o WHERE o.offset <> b.offset)",
    "(SELECT key, value, row_number() OVER (PARTITION BY key ORDER BY offset) AS n FROM batch) WHERE n > 0",
]


def record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, kind in fields.items()]}


def framed(number, data):
    return f"\0\0\0\0{chr(number)}{data}"


def sent(confluent, job, count):
    return [(each["key"], each["value"]) for each in confluent.read(job.output, count, whole=True)]


def test_unchanged_records_keep_their_bytes_however_the_statement_is_spelt(new_job, confluent, registry):
    """One key is Avro's null, and two records have the same value."""
    job = new_job("".join(f"INSERT INTO output (key, value) SELECT key, value FROM {each};" for each in SOURCES),
                  **FORMATS)
    key = registry.register(f"{job.input}-key", ["null", "string"])
    value = registry.register(f"{job.input}-value", record("R", n="long"))
    registry.register(f"{job.output}-key", ["string", "null"])
    registry.register(f"{job.output}-value", record("R", n="float"))
    records = [(framed(key, k), framed(value, v)) for k, v in (("\2\2a", "\6"), ("\0", "\4"), ("\2\2b", "\6"))]
    confluent.write(job.input, None, [{"key": k, "value": v} for k, v in records])
    assert job.run("--until-end") == 0, job.log_tail()
    assert sorted(sent(confluent, job, 3 * len(SOURCES))) == sorted(records * len(SOURCES))


def test_a_changed_record_keeps_the_types_of_its_unions(new_job, confluent, registry):
    """Order 1 is both paid and cancelled. Then only the row's own record tells its type."""
    job = new_job("""
        INSERT INTO output (key, value) SELECT key, json_set(value, '$.note', 'b') FROM batch;
        INSERT INTO output (value) SELECT json_set(value, '$.note', 'c') FROM batch WHERE offset = 2 ORDER BY value;
        """, **FORMATS)
    event = record("Event", what=[record("Paid", id="long"), record("Cancelled", id="long")], note="string")
    key = framed(registry.register(f"{job.output}-key", '"string"'), "\2k")
    number = registry.register(f"{job.output}-value", event)
    whats = ["\0\2", "\2\2", "\2\4"]
    confluent.write(job.input, None, [{"key": key, "value": framed(number, what + "\2a")} for what in whats])
    assert job.run("--until-end") == 0, job.log_tail()
    assert sent(confluent, job, 4) == [(key, framed(number, what + "\2b")) for what in whats] + [
        (None, framed(number, whats[2] + "\2c"))]


@pytest.mark.parametrize("is_retried", [False, True], ids=["read", "retried"])
def test_records_that_grow_as_json_fill_a_batch_sooner(new_job, confluent, registry, is_retried):
    """Each of these 5 KB becomes 4.5 MB, so nine of them are past batch.max.bytes and the spare 32 MiB."""
    count = 30
    noting = """CREATE TABLE IF NOT EXISTS seen (offset, size, among);
                INSERT INTO seen SELECT offset, length(value), (SELECT count(*) FROM batch) FROM batch;"""
    refusing = "INSERT INTO set_aside SELECT topic, partition, offset, 'later' FROM batch;"
    job = new_job(refusing if is_retried else noting, **{"batch.max.bytes": 4 << 20, "on.bad.record": "set-aside"})
    schema = registry.register(f"{job.input}-value", {"type": "array", "items": record("R", **{"n" * 900: "boolean"})})
    confluent.write(job.input, None, [{"value": framed(schema, ("\x7e" + "\0" * 63) * 80 + "\0")}] * count)
    assert job.run("--until-end") == 0, job.log_tail()
    if is_retried:
        (job.folder / "pipeline.sql").write_text(noting)
        subprocess.run([program("oncesink-recover"), "retry", "--yes", job.file], check=True)
        assert job.run("--until-end") == 0, job.log_tail()
    seen = job.rows("SELECT * FROM seen")
    assert [row["offset"] for row in seen] == list(range(count))
    assert min(row["size"] for row in seen) > 4_500_000
    assert max(row["among"] for row in seen) <= 9


def test_a_members_dead_letter_keeps_its_bytes_and_is_decoded_for_a_retry(new_job, confluent, registry, database):
    database.run("CREATE TABLE t (n bigint)")
    job = new_job("INSERT INTO set_aside SELECT topic, partition, offset, 'later' FROM batch; INSERT INTO db.t (n) SELECT 0 WHERE 0",
                  **{**POD, "on.bad.record": "set-aside", "output.database": database.address})
    value = framed(registry.register(f"{job.input}-value", record("R", n="long")), "\6")
    confluent.write(job.input, None, [{"value": value}])
    assert job.run("--until-end") == 0, job.log_tail()
    assert [each["value"] for each in confluent.read(job.error, 1)] == [value]
    lose_ledger(job)
    (job.folder / "pipeline.sql").write_text("INSERT INTO db.t (n) SELECT value ->> 'n' FROM batch")
    subprocess.run([program("oncesink-recover"), "retry", "--yes", job.file], check=True)
    assert job.run("--until-end") == 0, job.log_tail()
    assert database.rows("SELECT n FROM t") == [(3,)]

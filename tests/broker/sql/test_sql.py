"""SQL over each batch: topics, tables, rejects and offsets agree (oncesink-sql(7))."""

import json
import pathlib
import re
import sqlite3
import time

import pytest

from job import MODES
from orders import PIPELINE, OrdersJob, revenue
from proxy import Api, answer
from recover import follow
from wire import Error, refusal

COUNT = 20_000


def await_settled(job, count, timeout_s=120):
    deadline = time.monotonic() + timeout_s
    while job.settled() < count:
        assert job.service.running() and time.monotonic() < deadline, job.service.log_tail()
        time.sleep(0.05)


@pytest.mark.parametrize("mode", MODES)
def test_topics_tables_and_rejects_agree(new_orders, mode):
    job = new_orders(mode=mode)
    job.feed(COUNT)
    job.service.start()
    await_settled(job, COUNT)
    job.feed(COUNT, first=COUNT)
    await_settled(job, 2 * COUNT)
    job.service.stop()
    job.assert_complete(2 * COUNT)
    assert job.service.run("--until-end") == 0
    job.assert_complete(2 * COUNT)


def test_a_batch_without_output_moves_the_mark(new_orders):
    """It has a transaction, too (S2). Without one the next start would find a mark that it doesn't expect."""
    job = new_orders(mode="transactional", pipeline="CREATE TABLE IF NOT EXISTS seen (records INTEGER) STRICT;"
                                                    "INSERT INTO seen SELECT count(*) FROM batch;")
    for first in (0, 100):
        job.feed(100, first=first)
        assert job.service.run("--until-end") == 0, job.service.log_tail()
    assert job.service.one("SELECT sum(records) FROM seen")[0] == 200


def test_a_batch_that_is_too_large_for_memory_is_cut(new_orders):
    """The plan of its rest fails at first, and that doesn't keep the first part from its delivery."""
    job = new_orders(**{"batch.max.bytes": "1MiB"})
    job.feed(COUNT)                     # some 6 MiB in memory
    job.service.start(failpoint="plan-asked:error@2")
    await_settled(job, COUNT)
    job.service.stop()
    job.assert_complete(COUNT)
    assert job.service.one("SELECT count(*) FROM batches WHERE limited_by = 'memory'")[0] > 3


def test_a_persons_lock_does_not_hold_up_a_delivery(new_orders):
    job = new_orders(**{"batch.max.bytes": "1MiB"})
    job.feed(COUNT)
    job.service.start(delay_us=300)
    # The first batch stores the producer's id after it is staged.
    while job.service.one("SELECT producer_id FROM oncesink_ledger")[0] is None:
        time.sleep(0.005)
    person = sqlite3.connect(job.service.ledger, timeout=10, isolation_level=None)
    try:
        person.execute("BEGIN IMMEDIATE")
        outputs = person.execute("SELECT records FROM oncesink_outbox").fetchone()[0]
        job.service.await_log("write transaction open")
        found = job.check(COUNT)
        assert found["output"] + found["error"] == outputs, found
    finally:
        person.close()
    await_settled(job, COUNT)
    job.service.stop()
    job.assert_complete(COUNT)


def die(job, moment, nth=1):
    assert job.service.run(failpoint=f"{moment}:kill@{nth}") == -9, job.service.log_tail()


def test_unchanged_bytes_are_read_from_the_input_again(new_orders):
    """The outbox only names them. A part of the outputs is there, and what is missing is sent."""
    job = new_orders()
    job.feed(COUNT)
    die(job, "deliver-middle", nth=COUNT // 1000 - 3)
    size = job.service.one("SELECT length(data) FROM oncesink_outbox")[0]
    assert size < 20 * COUNT        # an order has 190 bytes
    job.service.start()
    await_settled(job, COUNT)
    job.service.stop()
    job.assert_complete(COUNT)
    assert 0 < job.service.one("SELECT found FROM batches WHERE batch = 1")[0] < COUNT


@pytest.mark.parametrize("way_out", ["accept-loss", "on.data.loss"])
def test_an_input_that_lost_what_the_outbox_needs_stops_the_job(new_orders, topics, way_out):
    """By either way out, only those output records are missing that need what is gone."""
    job = new_orders()
    job.feed(COUNT)
    die(job, "stage-after-commit")
    job.service.close_ledger()
    topics("delete_records", before={job.input: {0: 10}})
    for _ in range(2):
        assert job.service.run() == 77
        for words in (f"'{job.input}'[0] offset 0", "10 of its output records need input records that are gone",
                      "on.data.loss=continue"):
            assert words in job.service.log(), job.service.log_tail()
    if way_out == "accept-loss":
        done = follow(job.service, "accept-loss")
        assert f"{job.input}[0] has lost its records from offset 0 to 9." in done.text, done
    else:
        job.service.settings["on.data.loss"] = "continue"
    assert job.service.run("--until-end") == 0
    result = job.check(COUNT)
    assert result["missing"] == 10 and result["doubled"] == result["wrong"] == 0, result
    assert job.service.one("SELECT outputs FROM batches")[0] == COUNT - 10
    assert job.service.one("SELECT count(*) FROM events WHERE kind = 'gap'")[0] == 1
    assert dict(map(tuple, job.service.rows("SELECT shop, cents FROM revenue"))) == revenue(COUNT)


def test_what_comes_from_a_compacted_topic_is_stored_whole(new_orders, topics):
    job = new_orders()
    topics("alter_configs", topic=job.input, configs={"cleanup.policy": "compact"})
    job.feed(1000)
    die(job, "stage-after-commit")
    assert job.service.one("SELECT length(data) FROM oncesink_outbox")[0] > 150 * 1000


BAD = "CREATE TABLE t (cents INTEGER NOT NULL) STRICT; INSERT INTO t SELECT value ->> 'cents' FROM batch;"


def test_a_statement_that_fails_names_the_record(new_orders):
    job = new_orders(pipeline=BAD)      # without a check: order 7 is the first that is no JSON
    job.feed(100)
    assert job.service.run() == 77
    assert f"'{job.input}'[1] offset 2" in job.service.log(), job.service.log_tail()
    assert "pipeline.sql:1: malformed JSON" in job.service.log(), job.service.log_tail()
    assert job.settled() == 0


def test_a_record_that_makes_a_statement_fail_can_be_set_aside(new_orders):
    job = new_orders(pipeline=BAD, **{"on.bad.record": "set-aside"})
    job.feed(400)                       # one of each kind of bad order
    job.service.start()
    await_settled(job, 400)
    job.service.stop()
    rows = job.service.rows("SELECT partition, offset, reason FROM set_aside_records ORDER BY offset")
    assert [(row["partition"], row["offset"]) for row in rows] == [(1, 2), (2, 35), (1, 102)], [*map(tuple, rows)]
    assert job.service.one("SELECT count(*) FROM t")[0] == 397


SLOW = """CREATE TABLE IF NOT EXISTS t (cents INTEGER);
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) INSERT INTO t SELECT count(*) FROM n;
INSERT INTO t SELECT value ->> 'cents' FROM batch;"""


@pytest.mark.parametrize("steps, moment", [(10 ** 10, "partitions to be read"), (10 ** 6, "set aside: ")],
                         ids=["runs", "looks for bad records"])
def test_a_stop_interrupts_the_sql(new_orders, steps, moment):
    """Nothing of the batch stays, and the next start plans anew."""
    job = new_orders(pipeline=SLOW % steps, **{"on.bad.record": "set-aside", "log.level": "debug"})
    job.feed(10_000)
    job.service.start()
    job.service.await_log(moment)
    time.sleep(0.5)
    job.service.stop()
    assert job.service.one("SELECT count(*) FROM t")[0] == job.service.one("SELECT count(*) FROM batches")[0] == 0
    (job.service.folder / "pipeline.sql").write_text(PIPELINE)
    assert job.service.run("--until-end") == 0, job.service.log_tail()
    job.assert_complete(10_000)


def test_an_output_record_that_is_refused_stops_the_job(new_orders, topics):
    job = new_orders(pipeline="INSERT INTO output (key, value) SELECT key, printf('%.*c', "
                              "iif(offset = 3 AND partition = 0, 3000000, 3), 'x') FROM batch;",
                     **{"producer.compression.type": "none"})
    job.feed(100)
    for _ in range(2):
        assert job.service.run() == 77
        assert "max.message.bytes" in job.service.log().splitlines()[-1], job.service.log_tail()
    topics("alter_configs", topic=job.output, configs={"max.message.bytes": 4000000})
    job.service.start()
    await_settled(job, 100)
    job.service.stop()
    assert sum(part["high"] for part in topics("ends", topics=[job.output])[job.output].values()) == 100


@pytest.mark.parametrize("mode", MODES)
def test_a_broken_producer_is_replaced_in_the_middle(proxied, peer, tmp_path, name, mode):
    kafka, proxy = proxied
    topics = peer.at(kafka.bootstrap)
    job = OrdersJob(topics, tmp_path, name, mode=mode, **{"bootstrap.servers": kafka.proxied_bootstrap})
    proxy.add(answer(lambda request: refusal(request, Error.UNKNOWN_SERVER_ERROR), execute=True),
              api=Api.PRODUCE, client=name, nth=2)
    try:
        job.feed(COUNT)
        job.service.start()
        await_settled(job, COUNT)
        job.service.stop()
        assert "replacing the producer" in job.service.log(), job.service.log_tail()
        job.assert_complete(COUNT)
    finally:
        job.service.close()


def test_the_join_recipe_tells_how_a_backlog_of_orders_finds_its_customers(new_case):
    recipe = (pathlib.Path(__file__).parents[3] / "src/man/examples/join.sql").read_text()
    case = new_case({"orders": 1, "customers": 1}, sql=re.sub("'(orders|customers)'", r"'NAME-\1'", recipe),
                    **{"output.create.topics": "true", "batch.max.records": 2})
    arguments = re.search("oncesinkd (.*) JOB.conf", recipe)[1].replace("=", f"={case.name}-").split()
    for ids in "abcd", "efgh":      # the first start, and one after a long stop
        case.feed(*((each, {"name": each}) for each in ids), topic="customers")
        case.feed(*((each, {"customer": each}) for each in reversed(ids)), topic="orders")
        assert case.service.run(*arguments) == 0, case.service.log_tail()
        case.until_end()
    assert sorted(str(json.loads(value)["name"]) for _, value in case.read("out")) == list("abcdefgh")

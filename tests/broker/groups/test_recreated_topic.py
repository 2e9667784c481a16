"""A topic is recreated, and no ledger knows the old one, or the job has just asked for its id (I4, this topic's offset)."""

import itertools
import signal
import threading
import time

import pytest

from accidents import Day, Operator
from proxy import Api, delay
from recover import copy_of, follow, put_back, recover, refused
from shared_sql import POD, group_offsets, lose_ledger
from trouble import await_true

OTHER = "is another topic than the one that was read"


class Copy:
    """Has copied five records."""

    def __init__(self, new_case, outputs=1, **settings):
        self.case = new_case({"in": 1, "out": outputs}, **settings)
        self.service, self.topics, self.input = self.case.service, self.case.topics, f"{self.case.name}-in"
        self.service.settings["input.topics"] = self.input
        self.fed = []
        self.feed("old", 5)
        self.case.until_end()

    def feed(self, value, count, key=None):
        records = [(key or str(number), value) for number in range(count)]
        self.case.feed(*records)
        self.fed += records

    def recreate(self):
        self.topics("delete_topics", topics=[self.input])
        await_true("Kafka has deleted the offset", lambda: not group_offsets(self.topics, self.service))
        self.topics("create_topics", topics={self.input: {"partitions": 1}})

    def lose_all(self):
        lose_ledger(self.service)
        self.topics("alter_group", group=self.case.name, offsets={self.input: {"0": -1}})

    def refuse_and_forget(self):
        self.case.until_end(77)
        assert OTHER in self.service.log(), self.service.log_tail()
        follow(self.service, "forget")

    def finish(self):
        self.case.until_end()
        await_true("the last commit shows", lambda: len(self.case.read("out")) >= len(self.fed))
        assert sorted(self.case.read("out")) == sorted(self.fed)


@pytest.mark.parametrize("value, count", [("new", 3), ("old", 8)], ids=["shorter", "only the timestamps differ"])
def test_a_member_with_a_new_ledger_refuses_it(new_case, value, count):
    copy = Copy(new_case, **POD)
    old_ledger = copy_of(copy.service)
    copy.recreate()
    copy.feed(value, count)
    lose_ledger(copy.service)
    assert OTHER in refused("reconcile", copy.service.file, "--to-last-copied", "--yes")
    copy.refuse_and_forget()
    copy.finish()

    put_back(copy.service, old_ledger)      # another machine's `forget` comes late
    copy.refuse_and_forget()
    copy.finish()


def test_old_copies_do_not_hide_those_of_the_new_topic(new_case):
    """One output partition gets the new records, and the others still end with old ones."""
    copy = Copy(new_case, outputs=4, **POD, **{"output.partitioner": "key"})
    copy.recreate()
    copy.feed("new", 2, key="0")
    lose_ledger(copy.service)
    assert recover("forget", copy.service.file, "--input", "unknown", "--yes").code == 64
    assert "recreated" in recover("forget", copy.service.file, "--input", copy.input, "--yes").text
    copy.finish()
    copy.lose_all()
    copy.feed("later", 6)
    assert "still the topic" in recover("forget", copy.service.file, "--input", copy.input, "--yes").text
    copy.finish()


def test_the_offset_of_a_goodbye_is_not_taken_for_the_new_topic(new_case):
    copy = Copy(new_case, **POD, **{"batch.interval.ms": 600_000})
    copy.service.start()
    copy.service.await_log("this process' now")
    copy.recreate()
    copy.service.terminate()
    assert copy.service.wait() in (0, 77)
    copy.feed("old", 8)
    lose_ledger(copy.service)
    copy.refuse_and_forget()
    copy.finish()


def test_a_person_decides_where_no_record_has_the_offset(new_case):
    """A transaction's marker leaves such a gap, as compaction does."""
    copy = Copy(new_case, **POD)
    copy.recreate()
    writer = new_case({"in": 1}, **{"output.topic": copy.input, "delivery.mode": "transactional"})
    copy.fed += [("k", "new")] * 4
    writer.feed(*copy.fed[-4:])
    writer.until_end()
    await_true("the marker has offset 4", lambda: len(copy.case.read("in")) == 4)
    lose_ledger(copy.service)
    copy.case.until_end(77)
    assert "isn't at offset 4 any more" in copy.service.log(), copy.service.log_tail()
    assert "harmless after compaction" in recover("reconcile", copy.service.file, "--to-last-copied").text
    follow(copy.service, "forget")
    copy.finish()


def test_retention_is_not_taken_for_another_topic(new_case):
    copy = Copy(new_case, **POD)
    copy.topics("delete_records", before={copy.input: {0: 5}})
    copy.lose_all()
    copy.feed("later", 2)
    copy.finish()


@pytest.mark.parametrize("command, mode", [("rebuild", "idempotent"), ("rebuild", "transactional"),
                                           ("reconcile", "idempotent")])
def test_a_restored_ledger_refuses_it_as_the_lost_one_would(new_case, command, mode):
    copy = Copy(new_case, **{"delivery.mode": mode})
    backup = copy_of(copy.service)
    for value in ("older", "oldest"):
        copy.feed(value, 1)
        copy.case.until_end()
    copy.recreate()
    copy.feed("new", 10)
    lose_ledger(copy.service)
    if command == "reconcile":
        put_back(copy.service, backup)
    answer = recover(command, copy.service.file, "--yes")
    assert answer.code == 0, answer
    copy.refuse_and_forget()
    assert "recreated" in answer.complaint, answer
    copy.finish()


@pytest.fixture
def behind_proxy(proxied, peer, tmp_path, name):
    """A mirror that has copied five records, its proxy, and a gate for requests."""
    kafka, proxy = proxied
    day = Day(peer.at(kafka.bootstrap), None, tmp_path, name, "mirror", partitions=1,
              settings={"bootstrap.servers": kafka.proxied_bootstrap})
    gate = threading.Event()
    day.send(5)
    day.must_run()
    yield day, proxy, gate
    gate.set()
    day.close()


def test_end_offsets_that_come_late_are_not_taken_for_the_old_topic(behind_proxy):
    """The job has the old topic's id when it gets the new one's end offsets, within a second."""
    day, proxy, gate = behind_proxy
    held = proxy.add(delay(gate=gate), api=Api.LIST_OFFSETS, times=None,
                     when=lambda request: day.input.encode() in request.frame)
    day.start()
    held.await_hits()
    time.sleep(0.15)
    day.recreate_input()
    day.send(20)
    gate.set()
    assert day.finish() == 77 and OTHER in day.warnings, day.told()
    assert day.got() == list(range(5))


def test_nor_are_those_that_were_asked_for_during_a_batch(behind_proxy):
    day, proxy, gate = behind_proxy
    questions = itertools.count()
    day.send(5)
    day.start()
    day.service.await_log("batch 2 settled")
    time.sleep(1)
    proxy.add(delay(answer_s=0.14), api=Api.PRODUCE, times=1)
    held = proxy.add(delay(gate=gate), api=Api.LIST_OFFSETS, times=None,
                     when=lambda request: day.input.encode() in request.frame and next(questions) > 0)
    day.send(5)
    held.await_hits()
    time.sleep(0.22)
    day.recreate_input()
    day.send(30)
    gate.set()
    assert day.finish() == 77 and OTHER in day.warnings, day.told()
    assert max(day.got()) < 15, day.told()


def test_a_batch_reads_only_the_topic_of_its_plan(behind_proxy):
    """The new topic has all offsets of the plan."""
    day, _, _ = behind_proxy
    day.send(50)
    with day.frozen_at("plan-after-commit"):
        day.recreate_input()
        day.send(200)
    assert OTHER in day.warnings and max(day.got()) < 55, day.told()
    Operator(day).recover()
    assert day.assert_as_announced()[1] == [] and set(range(55, 255)) <= set(day.got()), day.told()


@pytest.mark.parametrize("answer_s", [0, 0.3])
def test_the_last_batch_before_a_stop_does_not_hide_a_recreated_output(behind_proxy, answer_s):
    """Others have filled it, and the batch goes there. After a late answer, the job has the new id when it settles."""
    day, proxy, _ = behind_proxy
    day.send(5)
    day.start(failpoint="plan-after-commit:stop")
    day.service.await_log("failpoint")
    day.recreate_output()
    day.topics("feed", topics={day.output: [0]}, count=100, seed=5)
    time.sleep(0.2)
    proxy.add(delay(answer_s=answer_s), api=Api.PRODUCE, times=1)
    day.service.signal(signal.SIGCONT)
    day.service.await_log("batch 2 settled")
    day.service.signal(signal.SIGTERM)
    day.finish()
    day.run_sql("DELETE FROM oncesink_loss")    # as after a kill just behind the settlement
    assert day.run() == 77 and "has lost records" in day.warnings, day.told()
    assert "older records aren't sent" in day.tool("replay").text, day.told()
    day.run_sql("UPDATE oncesink_output SET topic_id = ''")     # nor does it need the id, which 0.7 has overwritten
    day.expire_input()
    assert "An unknown number of records may be lost" in day.tool("replay", "--yes").text, day.told()
